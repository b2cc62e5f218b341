import Foundation
import Model
import Synchronization

/// Sends containers their stop signal, and watches the worker processes of checkpointing tasks.
final class ContainerWorkers: Sendable {
    /// How long later commands wait for the stop signal to be sent; reading `/proc` may hang.
    private static let signalDelayMax = DispatchTimeInterval.seconds(1)

    private let processes: ContainerProcesses
    private let watches = Mutex<[ContainerID: WorkerWatch]>([:])

    init(processes: ContainerProcesses) { self.processes = processes }

    /// Starts watching a container's workers, if it has a checkpoint folder.
    func begin(_ paths: ContainerPaths) {
        guard let folder = CheckpointFolder(in: paths.work) else { return }
        let watch = WorkerWatch(folder) { [processes] in Launch(in: paths, processes) }
        watches.withLock { $0[paths.id] = watch }
    }

    /// Asks a container to end, with the task's own signal if it has chosen one; blocks briefly.
    func stop(_ paths: ContainerPaths, chosen: Int32?) {
        let watch = watches.withLock { $0[paths.id] }
        let isSent = DispatchSemaphore(value: 0)
        Thread.detachNewThread { [processes] in
            var stop = WorkerStop(
                paths, processes, signal: paths.stopSignal(chosen: chosen), watch: watch)
            stop.run { isSent.signal() }
        }
        _ = isSent.wait(timeout: .now() + Self.signalDelayMax)
    }

    /// Stops watching an ended container; its `WorkerRecord` is complete on return.
    func end(_ id: ContainerID) { watches.withLock { $0.removeValue(forKey: id) }?.end() }

    /// Stops watching; the containers run on.
    func forgetAll() { watches.withLock { $0 = [:] } }
}
