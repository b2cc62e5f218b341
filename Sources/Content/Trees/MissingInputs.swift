package import Model
package import Table

/// Builds the failure reason of a task whose inputs cannot be fetched.
///
/// Each node that tries writes the cause into its attempt's row, so every node can show it.
package enum MissingInputs {
    /// The reason text for an attempt whose inputs could not be fetched.
    package static func text(_ cause: String) -> String {
        OutcomeReason.Cause.inputsMissing(cause).text
    }

    /// The maximum length of a folder's path in a failure reason; a longer path keeps only its end.
    private static let pathLengthMax = 128

    /// Prefixes `cause` with the missing tree's role, such as "its checkpoint"; plain inputs get no
    /// prefix.
    package static func cause(_ cause: String, of tree: BlobDigest, in spec: TaskSpec) -> String {
        if tree == spec.entries?.digest { return "the array's entries: \(cause)" }
        if let carried = spec.files?.carried, carried.trees.contains(where: { $0.digest == tree }) {
            let role = spec.chunk == nil ? "run" : "member"
            return carried.isOfSequence
                ? "the files of the \(role) before it: \(cause)"
                : "what the job wrote before its requeue: \(cause)"
        }
        if tree == spec.checkpoint?.start?.tree.digest { return "its checkpoint: \(cause)" }
        if let mount = spec.data.first(where: { $0.tree?.digest == tree }) {
            return "the data set \(mount.label): \(cause)"
        }
        if let folder = spec.software?.folders.first(where: { $0.tree.digest == tree }) {
            // Truncate the path, since the reason is stored in every attempt's row.
            return "the folder \(folder.path.suffix(pathLengthMax)): \(cause)"
        }
        let source = spec.files?.imports.first { $0.trees.contains(tree) }
        return source.map { "the outputs of task \($0.parent): \(cause)" } ?? cause
    }

    /// The failure reason for a task whose inputs are still missing after `wait`.
    package static func finalText(_ cause: String, after wait: Duration) -> String {
        "\(text(cause)); gave up after \(Int(wait.seconds)) s; submit the task again"
    }

    /// Which inputs the task's last finished attempt lacked; `nil` if that is not why it ended.
    package static func obstacle(to record: TaskRecord) -> OutcomeReason.Cause? {
        record.attempts.last(where: \.phase.isTerminal).flatMap(lack)
    }

    /// The total backoff of the earlier attempts that failed for missing inputs.
    ///
    /// A record keeps enough attempts for this sum to reach ten minutes.
    package static func backoffs(before token: FencingToken, of record: TaskRecord?) -> Duration {
        let earlier = record?.attempts.filter { $0.token < token } ?? []
        let count = earlier.reversed().prefix { $0.started == nil }.count { lack(of: $0) != nil }
        return (0..<count).reduce(.zero) { $0 + RestartBackoff.delay(doublings: $1) }
    }

    private static func lack(of row: AttemptRow) -> OutcomeReason.Cause? {
        guard row.started == nil, case .inputsMissing = row.reason.cause else { return nil }
        return row.reason.cause
    }
}
