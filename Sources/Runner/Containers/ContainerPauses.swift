import Dispatch
import Glibc
import Model

/// Has the guard freeze and thaw `--on-partition pause` containers, and reports that to the core.
///
/// Only the guard resumes containers, so a thaw cannot race with the lease deadline. Methods that
/// concern one container run on that container's queue.
struct ContainerPauses: Sendable {
    let guardian: Guard
    let runtime: ContainerRuntime
    let table: ContainerTable
    let sessions: ExecSessions
    let tell: AsyncStream<(ContainerID, ContainerEvent)>.Continuation

    /// Makes the guard freeze a started container when the lease ends, instead of killing it.
    ///
    /// Call this only after the start, since the runtime would hang starting a frozen container.
    func begin(_ paths: ContainerPaths) {
        guard paths.binding == .pauses, let sandbox = paths.sandbox,
            let freezer = runtime.processes.cgroups.freezer(ofOccupied: paths.group)
        else { return }
        for _ in 0..<2 where guardian.control("freezer", sandbox, file: freezer) != nil { return }
    }

    /// Freezes a container now, without waiting for the guard's deadline.
    func pause(_ paths: ContainerPaths) { report(after: "pause", paths) }

    /// Finds and reports frozen containers, in the background after any pending guard update.
    func findFrozen() {
        guardian.arming.async {
            let calmInstance = guardian.instanceIfNoneIsFrozen
            for id in table.running() {
                let paths = ContainerPaths(id, runtime.configuration)
                guard let instance = table.lifecycle(of: id).made?.guardInstance,
                    instance != calmInstance,
                    paths.binding == .pauses
                else { continue }
                table.queuePastCreation(of: id)?.async { report(after: "state", paths) }
            }
        }
    }

    /// Asks the guard to thaw a container; even if no reply comes, the thaw may happen later.
    func resume(_ paths: ContainerPaths) {
        guard !sessions.isInputCut(of: paths) else {
            try? Files.write([], to: paths.inputCutMark)
            return runtime.processes.endAll(paths)
        }
        paths.markThaw()
        tell.yield(
            (paths.id, .pause(freezing(after: "resume", paths) == nil ? .resumed : .refused)))
    }

    private func report(after verb: String, _ paths: ContainerPaths) {
        guard let time = freezing(after: verb, paths) else { return }
        tell.yield((paths.id, .pause(.frozen(since: time))))
    }

    /// Sends the guard the command `verb`; returns when the container was frozen, or `nil` if it is
    /// not frozen.
    private func freezing(after verb: String, _ paths: ContainerPaths) -> Instant? {
        guard let made = table.lifecycle(of: paths.id).made, paths.binding == .pauses,
            let sandbox = paths.recordedSandbox
        else { return nil }
        guard !guardian.hasLost(made.guardInstance) else {
            // Kill what is left: on cgroup v1, frozen processes survive their guard's death.
            runtime.processes.endAll(paths)
            return nil
        }
        let words = guardian.control(verb, sandbox)?.split(separator: " ") ?? []
        guard words.first == "frozen" else { return nil }
        return words.last.flatMap { Int64($0) }.map { Instant(nanoseconds: $0) }
    }
}

extension ContainerPaths {
    /// A marker file written before each thaw, whether the container is resumed or killed.
    var thawMark: String { "\(bundle)/thawed" }
    /// Exists if the guard killed the container at a deadline instead of freezing it.
    var killedMark: String { "\(bundle)/killed" }
    /// A marker file: the paused container was killed because its standard input was cut off.
    var inputCutMark: String { "\(bundle)/input-cut" }

    /// What happens to the container when the lease ends.
    var binding: Guards.Binding {
        Files.text(sandboxFile)?.last.flatMap(Guards.Binding.init) ?? .none
    }

    func markThaw() { try? Files.write(text: "\n", to: thawMark) }

    /// Whether the container is frozen, or was thawed less than `span` before `time`.
    func wasPaused(within span: Duration, of time: WallTime) -> Bool {
        Cgroups.isFrozen(group) || Files.written(thawMark).map { time - $0 < span } ?? false
    }
}
