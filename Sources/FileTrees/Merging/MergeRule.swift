import Model

/// The rules that decide what a download does to one local file; the first that applies holds.
///
/// The raw values are the rows of the table in `Docs/Reference/Files.md`. As a mutation, a rule gives
/// a wrong action.
package enum MergeRule: Int, MutationSwitch {
    case current = 1
    case notWritten, absent, sibling, superseded, changed, known, other

    /// Where a local file has come from.
    enum Origin {
        case absent
        /// A task that started from this task's outputs.
        case laterStep
        /// Another member or rank of this task.
        case sibling
        case thisAttempt, otherAttempt
        /// A parent step, the task that this one retries, or an earlier run of its schedule.
        case ancestor
        /// Any other download.
        case download
        /// The user, who sent it to this task; Git does not ignore it, and it is writable.
        case upload
        case user

        var isThisTask: Bool { self == .thisAttempt || self == .otherAttempt }
    }

    /// All that the rules know of a local file, and of the task's version.
    struct Facts {
        var origin: Origin
        /// Whether the local file has changed since the task's first submission.
        var hasChanged = false
        /// Whether even an upload or another task's download is backed up, as in the home.
        var isProtected = false
        var isForced = false
        /// Whether both versions have the same content.
        var isEqual = false
        /// Whether the task has written its version, and not merely passed it on.
        var isWritten = true
        /// Whether the user asked for the file, even if the task did not write it.
        var isNamed = true
    }

    /// What happens to the local file.
    enum Action {
        case stay
        /// It stays, and the task's version is saved as `NAME.task`.
        case saveBeside
        /// The task's version takes its name, and `undo` can bring it back.
        case write
        /// It moves to `.magpie/replaced`, and the task's version takes its name.
        case backUpAndWrite

        var writes: Bool { self == .write || self == .backUpAndWrite }
    }

    /// Decides about one file.
    static func action(for facts: Facts, mutation: MergeRule? = nil) -> Action {
        let origin = facts.origin
        let isChanged = facts.hasChanged && !facts.isForced && !origin.isThisTask
        if facts.isEqual || origin == .laterStep && isChanged {
            return mutation.isOn(.current) ? .write : .stay
        }
        if !facts.isWritten, origin == .absent ? !facts.isNamed : isChanged {
            return mutation.isOn(.notWritten) ? .write : .stay
        }
        switch origin {
        case .absent: return mutation.isOn(.absent) ? .stay : .write
        case .sibling: return mutation.isOn(.sibling) ? .write : .saveBeside
        case .thisAttempt, .ancestor: return mutation.isOn(.superseded) ? .saveBeside : .write
        case .otherAttempt: return mutation.isOn(.superseded) ? .write : .backUpAndWrite
        case _ where isChanged: return mutation.isOn(.changed) ? .write : .saveBeside
        case _ where origin != .user && !facts.isProtected && !facts.hasChanged:
            return mutation.isOn(.known) ? .backUpAndWrite : .write
        default: return mutation.isOn(.other) ? .write : .backUpAndWrite
        }
    }
}
