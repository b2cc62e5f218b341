package import Messaging
package import Model
package import Table

/// The messages for a task that waits because its image cannot be fetched from any node.
///
/// The node whose fetch failed writes the cause into the attempt's row, so every node can show it.
package enum MissingImage {
    private static let remedy = "start a node that has it, or import or pull it again"

    /// The wait reason of an unstarted task; `nil` unless its image is known to be missing.
    ///
    /// `failures` has this node's own fetch errors, which take precedence over the last attempt's.
    package static func wait(of record: TaskRecord, failures: [ImageDigest: String]) -> WaitReason?
    {
        guard case .image(let name, let image?) = record.spec.rootfs else { return nil }
        let written = record.attempts.last { $0.phase.isTerminal }.flatMap { cause(image, in: $0) }
        guard let cause = failures[image] ?? written else { return nil }
        return WaitReason(
            .fetch, "the image \(name) (\(image.short)) is missing: \(cause)", remedy: remedy)
    }

    /// Why the task's image is missing and what to do about it; `nil` unless it is known missing.
    package static func obstacle(to record: TaskRecord, failures: [ImageDigest: String]) -> String?
    {
        wait(of: record, failures: failures).map { "\($0.reason); \(remedy)" }
    }

    /// The total time that a task has spent in restart backoff because its latest attempts could
    /// not get its image.
    package static func backoffs(of record: TaskRecord) -> Duration {
        guard let image = record.spec.rootfs.imageDigest else { return .zero }
        let count = record.attempts.reversed().prefix { $0.started == nil }
            .count { cause(image, in: $0) != nil }
        return (0..<count).dropLast().reduce(.zero) { $0 + RestartBackoff.delay(doublings: $1) }
    }

    private static func cause(_ image: ImageDigest, in row: AttemptRow) -> String? {
        if case .imageMissing(image.short, let cause) = row.reason.cause { cause } else { nil }
    }
}
