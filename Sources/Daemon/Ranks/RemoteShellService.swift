import Logging
import Model
import NIOCore
import NIOPosix
import Runner
import Synchronization

/// Listens for `magpie-rsh` in each container whose task has a launcher, such as `mpirun`.
///
/// A container's socket reaches only the ranks of its own attempt, so no credentials are needed.
enum RemoteShellService {
    /// The connections of one container.
    private final class Connections: Sendable {
        let count = Atomic(0)
    }

    /// The most connections per container: half of a node's limit on relayed exec requests.
    static let connectionsMax = 512

    /// Listens in a container, if its task has a launcher; blocks the thread.
    static func listen(in folder: RankFolder, _ driver: NodeDriver) -> (any NIOCore.Channel)? {
        guard let attempt = folder.attempt else { return nil }
        let shell = RemoteShell(task: attempt.task, hosts: attempt.hosts, driver: driver)
        let connections = Connections()
        do {
            return try ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try Self.accept(channel, for: shell, among: connections)
                    }
                }
                .withBoundSocket(try folder.listen()).wait()
        } catch {
            driver.logger.warning(
                "task \(attempt.task) cannot reach its other ranks: \(error)",
                metadata: JSONLogHandler.fields(about: attempt.task))
            return nil
        }
    }

    private static func accept(
        _ channel: any NIOCore.Channel, for shell: RemoteShell, among connections: Connections
    ) throws {
        let stream = try NIOAsyncChannel<ByteBuffer, ByteBuffer>(
            wrappingChannelSynchronously: channel)
        let isAdmitted = connections.count.add(1, ordering: .relaxed).newValue <= connectionsMax
        // This `Task` ends when the connection closes, at the latest with the container.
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
