import Dispatch
import Logging
import Model
import NIOCore
import NIOPosix
import Runner
import Synchronization

/// Listens for `magpie-rsh` in each container whose task has a launcher.
///
/// The socket on which a connection arrives decides which ranks it reaches, so there are no credentials.
final class RemoteShellService: Sendable {
    /// The connections of one container.
    private final class Connections: Sendable {
        let count = Atomic(0)
    }

    /// How many commands one container may run at a time: half of the exec requests that a node relays.
    static let connectionsMax = 512

    private let runner: ContainerRunner
    private let driver: NodeDriver
    /// Keeps the disk off the core's event loop.
    private let queue = DispatchQueue(label: "magpie.rsh")
    private let listeners = Mutex<[ContainerID: any NIOCore.Channel]>([:])

    /// Serves the containers that an earlier daemon has left.
    init(runner: ContainerRunner, driver: NodeDriver) {
        (self.runner, self.driver) = (runner, driver)
        queue.async { [self] in runner.containers.forEach(listen) }
    }

    /// Follows a container's life; returns at once.
    func willPerform(_ command: ContainerCommand, on id: ContainerID) {
        switch command {
        case .start: queue.async { [self] in listen(in: id) }
        case .remove: queue.async { [self] in close(id) }
        default: break
        }
    }

    /// Stops listening, so that new commands wait for the next daemon.
    func stop() {
        queue.async { [self] in listeners.withLock { Array($0.keys) }.forEach(close) }
    }

    private func close(_ id: ContainerID) {
        listeners.withLock { $0.removeValue(forKey: id) }?.close(promise: nil)
    }

    private func listen(in id: ContainerID) {
        let folder = runner.rankFolder(of: id)
        guard listeners.withLock({ $0[id] == nil }), let attempt = folder.attempt else { return }
        let shell = RemoteShell(task: attempt.task, hosts: attempt.hosts, driver: driver)
        let connections = Connections()
        do {
            let listener = try ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try Self.accept(channel, for: shell, among: connections)
                    }
                }
                .withBoundSocket(try folder.listen()).wait()
            listeners.withLock { $0[id] = listener }
        } catch {
            driver.logger.warning(
                "task \(attempt.task) cannot reach its other ranks: \(error)",
                metadata: JSONLogHandler.fields(about: attempt.task))
        }
    }

    private static func accept(
        _ channel: any NIOCore.Channel, for shell: RemoteShell, among connections: Connections
    ) throws {
        let stream = try NIOAsyncChannel<ByteBuffer, ByteBuffer>(
            wrappingChannelSynchronously: channel)
        let isAdmitted = connections.count.add(1, ordering: .relaxed).newValue <= connectionsMax
        // It ends with its connection, and that with the container.
        Task {
            try? await stream.executeThenClose { input, _ in
                guard !isAdmitted else { return try await shell.serve(input, on: channel) }
                let reason =
                    "this rank runs \(connectionsMax) commands already; start fewer at once"
                try await channel.writeAndFlush(RemoteShellFrames.failure(reason))
            }
            connections.count.subtract(1, ordering: .relaxed)
        }
    }
}
