import Dispatch
import Model

/// A node's two guards: when the lease ends, `killing` kills its containers, and `pausing` freezes
/// its containers.
///
/// They are separate processes because a guard's death kills its containers, and because a guard
/// started by an older release keeps running after a daemon upgrade.
struct Guards: Sendable {
    /// What happens to a container when the lease ends; the raw value is stored in its bundle.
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

    /// The guard that kills containers when the lease ends; it also holds the namespaces of
    /// containers that are not bound to the lease.
    let killing: Guard
    let pausing: Guard

    init(_ configuration: RunnerConfiguration) {
        let (program, run) = (configuration.guardProgram, configuration.runDirectory)
        killing = Guard(program: program, socket: "\(run)/guard.sock")
        pausing = Guard(program: program, socket: "\(run)/pause.sock", pauses: true)
    }

    /// The guard that has made a container's namespace.
    subscript(paths: ContainerPaths) -> Guard { paths.binding == .pauses ? pausing : killing }

    /// Whether a container was killed by the guard `instance`, or by that guard's death.
    func haveKilled(_ paths: ContainerPaths, _ instance: Guard.Instance?) -> Bool {
        // Call `hasLost` first: it queries the guard, which writes any `killedMark` before
        // replying.
        self[paths].hasLost(instance) || Files.exists(paths.killedMark)
    }

    /// Calls `answer` once every running guard has confirmed the current lease deadline.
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
