import Model
import Synchronization

/// Watches the checkpoint folders of running containers, and answers the requests to store them.
final class ContainerCheckpoints: Sendable {
    private let packer: CheckpointPacker
    private let processes: ContainerProcesses
    private let watches = Mutex<[ContainerID: CheckpointWatch]>([:])

    init(packer: CheckpointPacker, processes: ContainerProcesses) {
        (self.packer, self.processes) = (packer, processes)
    }

    /// A container runs, or may do so soon; one without checkpoints is ignored.
    func begin(_ paths: ContainerPaths) {
        guard let folder = CheckpointFolder(in: paths.work) else { return }
        let watch = CheckpointWatch(folder, paths, packer: packer) { [processes] in
            processes.all(of: paths)
        }
        watches.withLock { $0.updateValue(watch, forKey: paths.id) }?.end()
    }

    /// A command is about to be performed; a container that has lost its claim is not held up.
    func willPerform(_ command: ContainerCommand, on paths: ContainerPaths) {
        switch command {
        case .noteEnd(let cause) where cause != .forfeited:
            watch(paths.id)?.willSignal(isStop: true)
        case .signal: watch(paths.id)?.willSignal(isStop: false)
        default: break
        }
    }

    /// A container has ended; returns at once.
    func end(_ id: ContainerID) { watch(id)?.end() }

    /// Blocks until a container's folder is no longer watched or read.
    func forget(_ id: ContainerID) {
        watches.withLock { $0.removeValue(forKey: id) }?.close()
    }

    func endAll() { for watch in watches.withLock({ Array($0.values) }) { watch.end() } }

    /// Stores a running container's folder at its next quiet moment; returns at once.
    func storePeriodic(
        _ id: ContainerID, _ request: CheckpointRequest, _ answer: @escaping CheckpointWatch.Answer
    ) {
        guard let watch = watch(id) else { return answer(CheckpointWatch.abandoned) }
        watch.store(previous: request.previous, answer)
    }

    /// Stores an ended container's folder; blocks.
    func storeFinal(_ paths: ContainerPaths, _ request: CheckpointRequest) -> CheckpointResult {
        forget(paths.id)
        guard paths.wasStarted else { return .unchanged }
        guard paths.work.isReady, let folder = CheckpointFolder(in: paths.work) else {
            return .notStored(
                CheckpointFailure(.noSpace, detail: "the node has removed the task's files"))
        }
        return packer.storeFinal(folder, request, paths)
    }

    private func watch(_ id: ContainerID) -> CheckpointWatch? { watches.withLock { $0[id] } }
}
