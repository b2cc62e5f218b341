import Model

/// Says that a task waits because its image cannot be fetched from any node.
///
/// The node that tried writes the cause into the attempt's row, so every node can show it.
enum MissingImage {
    private static let remedy = "start a node that has it, or import or pull it again"

    /// The reason of an attempt whose image could not be fetched; every version writes this form.
    static func text(_ image: ImageDigest, _ cause: String) -> String {
        "the image \(image.short) can't be had: \(cause)"
    }

    /// What a task that has not started lacks; `nil` when its image is not known to be missing.
    ///
    /// - Parameters:
    ///   - record: The task.
    ///   - failures: Why a node's own fetches failed; these come before the last attempt.
    /// - Returns: The image's name, the cause and the remedy.
    static func wait(of record: TaskRecord, failures: [ImageDigest: String]) -> WaitReason? {
        guard case .image(let name, let image?) = record.spec.rootfs else { return nil }
        let prefix = text(image, "")
        let last = record.attempts.last { $0.phase.isTerminal }
        let reason = AttemptOutputs.split(last?.reason ?? "").text
        let written = reason.hasPrefix(prefix) ? String(reason.dropFirst(prefix.count)) : nil
        guard let cause = failures[image] ?? written else { return nil }
        return WaitReason(
            .fetch, "the image \(name) (\(image.short)) is missing: \(cause)", remedy: remedy)
    }

    /// The same as one text.
    static func obstacle(to record: TaskRecord, failures: [ImageDigest: String]) -> String? {
        wait(of: record, failures: failures).map { "\($0.reason); \(remedy)" }
    }

    /// The least time for which a task's newest attempts have lacked its image: their backoffs.
    static func timeWaited(by record: TaskRecord) -> Duration {
        guard let image = record.spec.rootfs.imageDigest else { return .zero }
        let count = record.attempts.reversed().prefix { $0.started == nil }
            .count { $0.reason.hasPrefix(text(image, "")) }
        return (0..<count).dropLast().reduce(.zero) { $0 + RestartBackoff.delay(doublings: $1) }
    }
}
