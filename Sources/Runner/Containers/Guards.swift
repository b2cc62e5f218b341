import Dispatch
import Model

/// A node's two guards: one kills its containers when the lease ends, and the other freezes them.
///
/// They are two processes, since containers are killed by the death of their guard, and since a guard of
/// an older release outlives its daemon.
struct Guards: Sendable {
    /// What a container has to do with the lease; the raw value is kept beside it.
    enum Binding: Character {
        case none = "0"
        case dies = "1"
        case pauses = "2"

        init(_ policy: PartitionPolicy) {
            self =
                switch policy {
                case .wait: .none
                case .rerun: .dies
                case .pause: .pauses
                }
        }
    }

    /// Also makes the namespaces that outlive the lease.
    let killing: Guard
    let pausing: Guard

    init(_ configuration: RunnerConfiguration) {
        let (program, run) = (configuration.guardProgram, configuration.runDirectory)
        killing = Guard(program: program, socket: "\(run)/guard.sock")
        pausing = Guard(program: program, socket: "\(run)/pause.sock", pauses: true)
    }

    /// The guard that has made a container's namespace.
    subscript(paths: ContainerPaths) -> Guard { paths.binding == .pauses ? pausing : killing }

    /// Whether a container has died with this life of its guard, or at its hands.
    func haveKilled(_ paths: ContainerPaths, _ instance: Guard.Instance?) -> Bool {
        // The guard has made its mark by the time that it answers.
        self[paths].hasLost(instance) || Files.exists(paths.killedMark)
    }

    /// Calls back once both have the deadline that is wanted, or do not exist.
    func confirm(then answer: @escaping @Sendable () -> Void) {
        killing.arming.async {
            guard killing.confirm() else { return }
            pausing.arming.async { if pausing.confirm() { answer() } }
        }
    }

    func release() {
        killing.release()
        pausing.release()
    }
}
