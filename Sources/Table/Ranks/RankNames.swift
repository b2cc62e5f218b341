package import Model

/// The IDs and submission dots of a task's ranks.
///
/// They depend only on the task's ID, so all attempts claim the same IDs. The lock thus keeps a
/// rank from starting while it may still run for an earlier attempt.
package struct RankNames: Hashable, Sendable {
    private let task: TaskID

    /// Prepares to derive the identifiers of a task's ranks.
    package init(task: TaskID) {
        self.task = task
    }

    /// A rank's ID: the task's for rank 0, else a version 8 UUID with the task's timestamp.
    package func id(of number: Int) -> TaskID {
        number == 0 ? task : TaskID(beside: task, bits: hash(number))
    }

    /// The submission dot of a rank other than 0; a task's ranks get consecutive dots.
    func birth(of number: Int) -> BirthDot {
        BirthDot(origin: BootID(hash(0).high), sequence: UInt64(number))
    }

    /// Whether a submission is valid for `id`: a rank's ID and dot must derive from its task.
    static func fits(_ submission: TaskRecord.Submission, _ id: TaskID) -> Bool {
        guard let part = submission.spec.ranks?.part else { return true }
        let names = RankNames(task: part.task)
        return id == names.id(of: part.number) && submission.birth == names.birth(of: part.number)
    }

    private func hash(_ number: Int) -> Wide128 {
        Wide128(hashing: "magpie rank", task, UInt64(truncatingIfNeeded: number))
    }
}
