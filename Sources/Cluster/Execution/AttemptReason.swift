import Model

/// The reasons that a node writes into an attempt's row or a task's outcome.
///
/// They are stored, and sent to other nodes. Clients of every version match the prefixes
/// `TaskOutcome.runTimeIsUp` and "out of memory: ".
enum AttemptReason {
    static let leaseExpired = "the node's lease ended"
    static let nodeLeft = "its node left"
    static let nodeRestarted = "its node restarted"
    static let endedBeforeCreation = "ended before it was made"
    static let endedDuringCreation = "the container was still being made"

    static func creationTimedOut(after limit: Duration) -> String {
        "the container was not made within \(Int(limit.seconds)) s: a volume or a "
            + "disk of its node may hang"
    }

    static func timedOut(_ spec: TaskSpec) -> String {
        "\(TaskOutcome.runTimeIsUp) of \(spec.timeout?.seconds ?? 0) s"
    }

    static func outOfMemory(_ spec: TaskSpec) -> String {
        guard spec.unnamedLimits.contains(.memory) else { return "out of memory" }
        return "out of memory: tasks without --memory share the node's unreserved memory, and it "
            + "was full; reserve memory with --memory"
    }

    /// Appends a note to a reason, in such a way that the note does not read as the cause.
    static func joining(_ reason: String, note: String, exit: ExitStatus?) -> String {
        guard !note.isEmpty else { return reason }
        if let exit, exit.code != 0, reason.isEmpty {
            return TaskOutcome.cut("it ended with \(exit.code); \(note)")
        }
        return reason.isEmpty ? note : TaskOutcome.cut("\(reason); \(note)")
    }
}
