import Cluster
import Model
import NIOCore
import Runner

/// Runs one container's `magpie-rsh` commands as exec sessions in the ranks of its attempt.
///
/// `magpie-rsh` can reach only the containers in the roster.
struct RemoteShell: Sendable {
    typealias Input = NIOAsyncChannelInboundStream<ByteBuffer>

    let task: TaskID
    let hosts: RankHosts
    let driver: NodeDriver

    /// The delay before retrying a busy or unresponsive node.
    private static let retryInterval: Duration = .milliseconds(200)
    /// How often to check that `magpie-rsh` is still connected while awaiting a rank's start.
    private static let startWait: Duration = .seconds(2)

    /// Serves one connection until its command ends or `magpie-rsh` disconnects.
    func serve(_ input: Input, on channel: any NIOCore.Channel) async throws {
        var (parts, pending) = (input.makeAsyncIterator(), ByteBuffer())
        let execSession: ExecSessionHandle
        do {
            let host = try await Self.text(from: &pending, &parts)
            let command = try await Self.text(from: &pending, &parts)
            execSession = try await open(
                ExecProgram(remoteShellCommand: command), on: host, for: channel)
        } catch let refusal as Refusal {
            return try await channel.writeAndFlush(RemoteShellFrames.failure(refusal.message))
        }
        async let output: Void = passOutput(of: execSession, to: channel)
        do {
            var place = try await pass(pending, at: 0, to: execSession, for: channel)
            while let part = try await parts.next() {
                place = try await pass(part, at: place, to: execSession, for: channel)
            }
            _ = try await insist(.write([], at: place, isEnd: true), in: execSession, for: channel)
        } catch {
            // Ignore the error: the session or connection has ended, so `passOutput` stops too.
        }
        await output
    }

    /// Reads up to the next NUL byte.
    private static func text(from pending: inout ByteBuffer, _ parts: inout Input.AsyncIterator)
        async throws -> String
    {
        let sizeBytesMax = ExecProgram.textSizeBytesMax
        var bytes: [UInt8] = []
        while bytes.count <= sizeBytesMax {
            guard let byte = pending.readInteger(as: UInt8.self) else {
                guard let part = try await parts.next() else { throw ChannelError.eof }
                pending = part
                continue
            }
            if byte == 0 {
                guard let text = String(validating: bytes, as: UTF8.self) else { break }
                return text
            }
            bytes.append(byte)
        }
        throw Refusal(
            .invalid,
            "the command must be UTF-8 of at most \(sizeBytesMax >> 10) KiB; pipe it to sh instead")
    }

    private func open(_ program: ExecProgram, on host: String, for channel: any NIOCore.Channel)
        async throws -> ExecSessionHandle
    {
        guard let rank = hosts.rank(named: host) else {
            throw Refusal(
                .notFound,
                "\(host) does not name one rank of this task; use a name from MAGPIE_HOSTNAMES, or "
                    + "a number from 0 to \(hosts.names.count - 1)")
        }
        let entry = hosts.roster.entries[rank]
        let container = ContainerID(task: RankNames(task: task).id(of: rank), token: entry.token)
        // This loop is bounded: the core ends the attempt if a rank never starts.
        while try await !hasStarted(container) {
            try await channel.writeAndFlush(RemoteShellFrames.probe)
        }
        let execSession = ExecSessionHandle(
            number: .random(in: 0 ... .max), container: container, holder: entry.node)
        let answer = try await insist(.open(.program(program)), in: execSession, for: channel)
        if case .refused(_, let reason) = answer { throw Refusal(.conflict, "\(host): \(reason)") }
        return execSession
    }

    /// Waits up to `startWait` for a container to have started or ended.
    private func hasStarted(_ container: ContainerID) async throws -> Bool {
        try await driver.watch(atMost: Self.startWait) { node -> (Bool, [TaskID]) in
            let attempt = node.task(container.task)?.attempts.last { $0.token == container.token }
            let hasStarted = attempt.map { ![.claimed, .starting].contains($0.phase) } ?? false
            return (hasStarted, hasStarted ? [] : [container.task])
        }
    }

    private func passOutput(of execSession: ExecSessionHandle, to channel: any NIOCore.Channel)
        async
    {
        // Keep retrying while the target rank is paused; if it is lost, the whole attempt ends.
        try? await ExecController.passOutput(
            as: RemoteShellFrames.frames,
            ask: { try await insist($0, in: execSession, for: channel) },
            write: { try await channel.writeAndFlush($0) })
        channel.close(promise: nil)
        _ = try? await ask(.close, in: execSession)
    }

    /// Forwards a piece of the input and returns the next offset.
    private func pass(
        _ part: ByteBuffer, at start: UInt64, to execSession: ExecSessionHandle,
        for channel: any NIOCore.Channel
    )
        async throws -> UInt64
    {
        var place = start
        let end = start + UInt64(part.readableBytes)
        while place < end {
            let rest = part.readableBytesView.dropFirst(Int(place - start))
            let bytes = Array(rest.prefix(ExecSessionCommand.chunkSizeBytesMax))
            let answer = try await insist(
                .write(bytes, at: place, isEnd: false), in: execSession, for: channel)
            guard case .taken(let taken) = answer, (place...end).contains(taken) else {
                throw ChannelError.inputClosed
            }
            place = taken
        }
        return end
    }

    /// Retries a command while the node is busy or unreachable, until `magpie-rsh` is gone.
    private func insist(
        _ command: ExecSessionCommand, in execSession: ExecSessionHandle,
        for channel: any NIOCore.Channel
    )
        async throws -> ExecSessionReply
    {
        while true {
            do {
                let answer = try await ask(command, in: execSession)
                guard case .refused(.overloaded, _) = answer else { return answer }
            } catch let refusal as Refusal where [.unavailable, .overloaded].contains(refusal.code)
            {
                // No retry limit is needed: if the node is lost, the whole attempt ends.
            }
            try await channel.writeAndFlush(RemoteShellFrames.probe)
            try await Task.sleep(for: Self.retryInterval)
        }
    }

    private func ask(_ command: ExecSessionCommand, in execSession: ExecSessionHandle) async throws
        -> ExecSessionReply
    {
        let reply = try await driver.ask(.execSession(execSession, command), audit: nil)
        guard case .execSession(_, let answer) = reply else {
            return .refused(.gone, "no response")
        }
        return answer
    }
}
