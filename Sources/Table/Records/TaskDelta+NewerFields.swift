import Model

extension TaskDelta {
    /// The field tag with which upgrade simulations imitate a later version.
    private static let newerTag: UInt64 = 64

    /// Simulates a later version: adds an unknown field, and trailing bytes to the submission.
    mutating func addNewerFields(_ content: [UInt8]) {
        guard !content.isEmpty else { return }
        var frames = ByteWriter()
        frames.field(TaskDelta.newerTag) { $0.raw(content) }
        guard let fields = try? UnknownFields(frames: frames.bytes) else { return }
        unknown.join(fields)
        submission?.unknownTail = content
    }
}
