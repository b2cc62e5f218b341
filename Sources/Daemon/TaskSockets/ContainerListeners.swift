import Dispatch
import Model
import NIOCore
import Runner
import Synchronization

/// Keeps one listening socket for each container that needs it, from its start to its removal.
final class ContainerListeners: Sendable {
    /// Opens a listening socket in a container, or returns `nil`; it may block.
    typealias Opener = @Sendable (ContainerID) -> (any NIOCore.Channel)?

    private let open: Opener
    /// Keeps disk I/O off the core's event loop.
    private let queue = DispatchQueue(label: "magpie.listeners")
    private let listeners = Mutex<[ContainerID: any NIOCore.Channel]>([:])

    /// Starts listening in the containers that an earlier daemon left.
    init(runner: ContainerRunner, open: @escaping Opener) {
        self.open = open
        queue.async { [self] in runner.containers.forEach(listen) }
    }

    /// The listeners for `magpie-rsh` and for the API.
    static func all(of runner: ContainerRunner, _ driver: NodeDriver, _ api: APIServer?)
        -> [ContainerListeners]
    {
        let openers: [Opener] = [
            { RemoteShellService.listen(in: runner.rankFolder(of: $0), driver) },
            { id in api.flatMap { TaskSocket.listen(in: runner.clientFolder(of: id), $0, driver) }
            },
        ]
        return openers.map { ContainerListeners(runner: runner, open: $0) }
    }

    /// Opens a container's socket on start and closes it on removal, asynchronously.
    func willPerform(_ command: ContainerCommand, on id: ContainerID) {
        switch command {
        case .start: queue.async { [self] in listen(in: id) }
        case .remove: queue.async { [self] in close(id) }
        default: break
        }
    }

    /// Stops listening, so that new connections wait for the next daemon.
    func stop() {
        queue.async { [self] in listeners.withLock { Array($0.keys) }.forEach(close) }
    }

    private func close(_ id: ContainerID) {
        listeners.withLock { $0.removeValue(forKey: id) }?.close(promise: nil)
    }

    private func listen(in id: ContainerID) {
        guard listeners.withLock({ $0[id] == nil }), let listener = open(id) else { return }
        listeners.withLock { $0[id] = listener }
    }
}
