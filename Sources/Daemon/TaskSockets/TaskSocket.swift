import Cluster
import ControlAPI
import HummingbirdCore
import Logging
import Model
import NIOCore
import NIOPosix
import Runner
import Synchronization

/// The API's socket in one container; whoever connects acts as the task's submitter.
final class TaskSocket: Sendable, ConnectionLimit {
    let container: ContainerID
    private let driver: NodeDriver
    private let connections = Mutex<[ObjectIdentifier: any NIOCore.Channel]>([:])

    private init(_ container: ContainerID, _ driver: NodeDriver) {
        (self.container, self.driver) = (container, driver)
    }

    /// Serves the API on a container's socket, if it has one; closing the returned listener also
    /// closes its connections.
    static func listen(in folder: ClientFolder, _ server: APIServer, _ driver: NodeDriver)
        -> (any NIOCore.Channel)?
    {
        guard folder.hasSocket else { return nil }
        let socket = TaskSocket(folder.container, driver)
        var quiet = driver.logger
        quiet.logLevel = .critical
        let http = SharedChannel(server.channel(for: .task(socket), logger: quiet), limit: socket)
        do {
            let listener = try ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .childChannelInitializer { [quiet] channel in
                    http.setup(channel: channel, logger: quiet).map { connection in
                        // This `Task` ends when the connection closes.
                        _ = Task { await http.handle(value: connection, logger: quiet) }
                    }
                }
                .withBoundSocket(try folder.listen()).wait()
            listener.closeFuture.whenComplete { _ in
                for open in socket.connections.withLock({ $0 }).values { open.close(promise: nil) }
            }
            return listener
        } catch {
            let task = folder.container.task
            driver.logger.warning(
                "task \(task) cannot reach the API: \(error)",
                metadata: JSONLogHandler.fields(about: task))
            return nil
        }
    }

    func admit(_ channel: any NIOCore.Channel) -> Bool {
        let key = ObjectIdentifier(channel)
        let count = connections.withLock {
            $0[key] = channel
            return $0.count
        }
        channel.closeFuture.whenComplete { _ in self.connections.withLock { $0[key] = nil } }
        return count <= UserConnectionLimit.countMax
    }

    /// The task's submitter as an API caller; throws once the container's attempt has ended.
    func caller() async throws -> Caller {
        let spec = try await driver.read { [container] in $0.spec(ofLive: container) }
        guard let spec, spec.options.hasClient, let name = spec.submitter else {
            throw AccessDenied.forbidden(
                "this attempt of task \(container.task) has ended, and its socket with it")
        }
        let task = CallingTask(
            id: spec.chunk?.array ?? spec.owningTask ?? container.task, spec: spec)
        return Caller(name: name, role: .user, peer: spec.account, task: task)
    }
}
