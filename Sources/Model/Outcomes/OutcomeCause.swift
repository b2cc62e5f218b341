extension OutcomeReason {
    /// Why a task or attempt ended, in typed form; the associated strings are only for display.
    package indirect enum Cause: Hashable, Sendable {
        /// The attempt exceeded its timeout, given as text such as "60.0 s".
        case timedOut(String)
        /// Memory ran out; the string has the node's details.
        case outOfMemory(String)
        /// No node could supply the task's inputs.
        case inputsMissing(String)
        /// No node could supply the image with this short digest.
        case imageMissing(digest: String, String)
        /// The node lacked the folder of a volume, and left the task to other nodes.
        case volumeMissing(String)
        /// A member of an array was canceled alone, before it started.
        case memberCanceled(String)
        /// The program exited with 0, but its results are not those of a local run.
        case wrongResult(String)
        /// Another task or array preempted the program; `count` is the preemptions so far.
        case preempted(for: TaskID, count: UInt32, note: String = "")
        /// A Slurm job has requeued itself; `restarts` counts those within a container too.
        case requeued(restarts: UInt32, note: String = "")
        /// A scheduled run is skipped, along with the next `laterRuns` runs.
        case skipped(Skip, laterRuns: UInt64)

        /// Makes the cause for an attempt that exceeded the timeout in `spec`.
        package init(timeoutOf spec: TaskSpec) {
            self = .timedOut("\(spec.timeout?.seconds ?? 0) s")
        }

        /// The text for users; older clients parse it for every cause except `imageMissing`.
        package var message: String {
            guard case .imageMissing(let image, let detail) = self else { return text }
            return "could not fetch image \(image): \(detail)"
        }
    }

    /// Why runs of a schedule are skipped.
    package enum Skip: String, CaseIterable, Sendable {
        /// The runs were due while the schedule was paused.
        case paused
        /// The schedule's run was skipped because an earlier run had not ended.
        case overlap
        /// A later run became due before the run could start.
        case missed
        /// The schedule's deadline passed before the run could start.
        case deadline
        /// The schedule was removed, so this run and all later ones are skipped.
        case removed
    }

    /// The preemption that ended the attempt, if any; it uses up none of the task's attempts.
    package var preempted: (task: TaskID, count: UInt32)? {
        if case .preempted(let task, let count, _) = cause { (task, count) } else { nil }
    }

    /// How often a Slurm job has been restarted in all, if it ended the attempt by a requeue.
    package var requeueCount: UInt32? {
        if case .requeued(let restarts, _) = cause { restarts } else { nil }
    }

    /// The reason as text for users.
    package var message: String { cause?.message ?? text }
}
