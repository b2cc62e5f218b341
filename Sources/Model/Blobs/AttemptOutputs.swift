/// What one attempt has left in the blob store.
///
/// It travels at the end of the attempt's reason, behind a NUL byte. The reason is the one field that
/// the attempt's row, the lock and `recover-lock` all carry, so outputs always go with their outcome.
package struct AttemptOutputs: Hashable, Sendable {
    /// What was kept of `/work`; `nil` when there was nothing to keep.
    package var files: FileTree?
    /// The attempt's whole log; `nil` when it is empty or could not be stored.
    package var log: FileTree?
    /// Why the files could not be stored.
    package var failure: String?
    /// The members of a chunk that did not succeed; `nil` when none failed, or that is not known.
    package var failedMembers: MemberBitmap?
    /// Whether there may be output that `log` lacks, because it could not be stored.
    package var isLogUnstored = false
    /// Whether these come from the attempt's row, because a cancel closed the task without them.
    package var isFromRow = false
    /// Names the output files that one member of a chunk wrote and a later one overwrote, for people.
    package var overwritten: String?
    /// Says which inputs were renamed, replaced or missing when parents' outputs were unpacked.
    package var inputNotice: String?

    /// How much of `failure` a reason carries.
    package static let failureSizeBytesMax = 160

    /// Describes an attempt's outputs.
    package init(files: FileTree? = nil, log: FileTree? = nil, failure: String? = nil) {
        self.files = files
        self.log = log
        self.failure = failure
    }

    /// Whether there is nothing to record.
    package var isEmpty: Bool {
        files == nil && log == nil && failure == nil && failedMembers == nil && !isLogUnstored
            && !isFromRow && overwritten == nil && inputNotice == nil
    }

    /// The stored trees.
    package var trees: [FileTree] { [files, log].compactMap { $0 } }

    /// A reason that carries these outputs; its text is shortened to make room for them.
    ///
    /// NUL bytes in the text are replaced, so text from a task cannot pose as outputs. The remarks
    /// for people get the room that is left.
    package func attached(to text: String) -> String {
        var fields: [String] = []
        if let files { fields.append("f" + Self.field(files)) }
        if let log { fields.append("l" + Self.field(log)) }
        if isLogUnstored { fields.append("u") }
        if isFromRow { fields.append("r") }
        if let failedMembers { fields.append("m" + failedMembers.text) }
        if let failure { fields.append("e" + Self.plain(failure, max: Self.failureSizeBytesMax)) }
        let suffix = fields.map { "\0" + $0 }.joined()
        var reason =
            Self.plain(text, max: TaskOutcome.reasonSizeBytesMax - suffix.utf8.count) + suffix
        for case (let letter, let remark?) in [("o", overwritten), ("n", inputNotice)] {
            let kept = Self.plain(
                remark, max: TaskOutcome.reasonSizeBytesMax - reason.utf8.count - 2)
            if !kept.isEmpty { reason += "\0" + letter + kept }
        }
        return reason
    }

    /// Takes a reason apart; fields of a newer version, and malformed ones, are skipped.
    package static func split(_ reason: String) -> (text: String, outputs: AttemptOutputs) {
        var outputs = AttemptOutputs()
        guard let end = reason.utf8.firstIndex(of: 0) else { return (reason, outputs) }
        for field in reason.utf8[end...].split(separator: 0) {
            let content = Array(field.dropFirst())
            switch field.first {
            case UInt8(ascii: "f"): outputs.files = tree(content)
            case UInt8(ascii: "l"): outputs.log = tree(content)
            case UInt8(ascii: "u"): outputs.isLogUnstored = true
            case UInt8(ascii: "r"): outputs.isFromRow = true
            case UInt8(ascii: "m"): outputs.failedMembers = MemberBitmap(text: content)
            case UInt8(ascii: "e"): outputs.failure = String(decoding: content, as: UTF8.self)
            case UInt8(ascii: "o"): outputs.overwritten = String(decoding: content, as: UTF8.self)
            case UInt8(ascii: "n"): outputs.inputNotice = String(decoding: content, as: UTF8.self)
            default: continue
            }
        }
        return (String(decoding: reason.utf8[..<end], as: UTF8.self), outputs)
    }

    private static func field(_ tree: FileTree) -> String {
        "\(tree.digest.hex):\(tree.sizeBytes):\(tree.entryCount)"
    }

    private static func tree(_ field: [UInt8]) -> FileTree? {
        let parts = field.split(separator: UInt8(ascii: ":")).map {
            String(decoding: $0, as: UTF8.self)
        }
        guard parts.count == 3, let digest = BlobDigest(hex: parts[0]),
            let size = UInt64(parts[1]), let count = UInt64(parts[2])
        else { return nil }
        return FileTree(digest: digest, sizeBytes: size, entryCount: count)
    }

    private static func plain(_ text: String, max: Int) -> String {
        var kept = String.UnicodeScalarView()
        var sizeBytes = 0
        for scalar in text.unicodeScalars {
            sizeBytes += UTF8.width(scalar)
            guard sizeBytes <= max else { break }
            kept.append(scalar == "\0" ? " " : scalar)
        }
        return String(kept)
    }
}
