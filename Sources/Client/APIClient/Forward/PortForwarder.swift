import Console
package import ControlAPI
import Glibc
import NIOCore
import NIOPosix
import OperatingSystem
import Splice

/// Listens on local ports, and forwards each connection to a task once the task is running,
/// whichever node runs it.
///
/// A port without an address of the user's choice is on loopback, and takes only this user's connections.
package final class PortForwarder: Sendable {
    private let node: Connection
    private let rank: Int?
    private let connections = ForwardedConnections()

    /// The interval for polling a task that is not running, and for retrying to connect.
    private static let retryInterval: Duration = .milliseconds(200)
    /// The interval for polling a running task.
    private static let watchInterval: Duration = .seconds(1)
    /// For this long after a task starts, a connection waits for the task's program to listen.
    private static let startupTimeMax: Duration = .seconds(10)
    /// How long connections may take to deliver remaining data after the task ends.
    private static let drainTimeMax: Duration = .seconds(30)

    /// Makes a forwarder to a task's `rank`, by default rank 0.
    package init(through node: Connection, rank: Int? = nil) {
        (self.node, self.rank) = (node, rank)
    }

    // MARK: Listening

    /// Opens the local ports, which stay open until the process ends.
    ///
    /// Incoming connections wait until `follow` finds the task running.
    ///
    /// - Returns: The mappings, with the local ports that were chosen.
    /// - Throws: `InvalidInput` with the cause if a port cannot be opened.
    package func listen(on mappings: [PortMapping]) async throws -> [PortMapping] {
        var opened: [PortMapping] = []
        for var mapping in mappings {
            let isChosen = mapping.local != 0
            let host = mapping.address ?? PortMapping.loopback
            mapping.local = try await listen(on: host, mapping)
            // Bind ::1 too: browsers try it first for localhost, and could reach another program.
            if host == PortMapping.loopback {
                _ = try await listen(on: "::1", mapping) { isChosen && $0 == EADDRINUSE }
            }
            if mapping.address != nil {
                Output.notice(
                    "everyone who reaches \(mapping.text(on: host)) can connect; without an "
                        + "address, only you can")
            }
            opened.append(mapping)
        }
        return opened
    }

    private func listen(
        on host: String, _ mapping: PortMapping, isFatal: (Int32) -> Bool = { _ in true }
    ) async throws -> UInt16 {
        do {
            let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .serverChannelOption(.backlog, value: Int32(ForwardedConnections.countMax))
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .childChannelInitializer { [self] channel in
                    channel.eventLoop.makeCompletedFuture {
                        if mapping.address == nil { try checkUser(of: channel, for: mapping) }
                        try accept(channel, for: mapping.remote)
                    }
                }
                .bind(to: SocketAddress(ipAddress: host, port: Int(mapping.local))).get()
            return UInt16(listener.localAddress?.port ?? 0)
        } catch let error as IOError {
            guard isFatal(error.errnoCode) else { return mapping.local }
            let cure =
                error.errnoCode == EADDRNOTAVAIL
                ? "name an address of this machine"
                : "choose another local port with LOCAL:\(mapping.remote), or any free one with "
                    + "0:\(mapping.remote)"
            throw InvalidInput(
                "cannot listen on \(mapping.text(on: host)): \(errorText(error.errnoCode)); \(cure)"
            )
        }
    }

    /// Refuses a connection unless it comes from the user who runs the client.
    private func checkUser(of channel: any NIOCore.Channel, for mapping: PortMapping) throws {
        let user = LoopbackPeer.user(of: channel)
        guard user != geteuid() else { return }
        let port = channel.localAddress?.port ?? 0
        connections.report(
            "refused a connection of \(user.map { "UID \($0)" } ?? "an unknown user") to port "
                + "\(port); to let in all users of this machine, forward "
                + "\(PortMapping.loopback):\(port):\(mapping.remote)")
        throw ChannelError.ioOnClosedChannel
    }

    private func accept(_ channel: any NIOCore.Channel, for port: UInt16) throws {
        let end = SpliceEnd()
        let framing = SpliceEnd.framing { [connections] in connections.noteDelivery(on: channel) }
        try channel.pipeline.syncOperations.addHandlers(framing, end)
        guard connections.add(channel) else {
            connections.report(
                "more than \(ForwardedConnections.countMax) connections are open; refusing new ones"
            )
            throw ChannelError.ioOnClosedChannel
        }
        Task {
            do {
                try await carry(channel, end, to: port)
            } catch {
                connections.report("cannot forward a connection: \(ClientFailure(error).message)")
                channel.close(promise: nil)
            }
        }
    }

    /// Retries until the local connection is spliced to the task's port, or is closed.
    private func carry(_ channel: any NIOCore.Channel, _ end: SpliceEnd, to port: UInt16)
        async throws
    {
        var outage = Outage()
        while connections.isOpen(channel) {
            if let attempt = connections.attempt {
                do {
                    try await node.forward(
                        end, on: channel.eventLoop, to: port, of: attempt.task, rank: rank)
                    return connections.noteJoin(of: channel, to: attempt)
                } catch let error as ServerError where error.subcode == ErrorBody.notListening {
                    guard let start = attempt.seenStarting, .now - start < Self.startupTimeMax
                    else { throw error }
                } catch let error where error.isAway {
                    try outage.endure(error)
                }
            } else {
                outage.end()
            }
            try await Task.sleep(for: Self.retryInterval)
        }
    }

    // MARK: The task

    /// Keeps track of where the task runs, and returns the task's final state once it has ended.
    ///
    /// - Throws: The node's error after a long outage, or `CancellationError`.
    package func follow(_ first: TaskView, isNew: Bool) async throws -> TaskView {
        var (task, wasWaiting) = (first, isNew)
        while !task.isTerminal {
            let isRunning = task.state == .running
            if isRunning {
                connections.noteAttempt(of: task, rank: rank, isStarting: wasWaiting)
            } else {
                connections.noteWait()
            }
            wasWaiting = !isRunning
            try await Task.sleep(for: isRunning ? Self.watchInterval : Self.retryInterval)
            task = try await Outage.outlast { try await node.task(first.id) }
        }
        return task
    }

    /// Once the task has ended, waits for the connections to deliver the remaining data, and then
    /// closes them.
    package func finish() async {
        connections.noteWait()
        let deadline = ContinuousClock.now + Self.drainTimeMax
        while connections.deliveringCount > 0, .now < deadline {
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { break }
        }
        let count = connections.deliveringCount
        if count > 0 {
            Output.notice("closing \(count) connection(s) that have not read all of their data")
        }
        await connections.closeAll()
    }
}
