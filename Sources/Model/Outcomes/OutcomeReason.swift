/// Why a task or an attempt ended, and which outputs it left in the blob store.
///
/// It is stored as a text followed by extensible fields, each starting with NUL and a letter. The
/// cause is parsed once. Equality, CRDT merges and fingerprints use the raw bytes, so fields from
/// newer versions survive.
public struct OutcomeReason: Hashable, Sendable, ExpressibleByStringInterpolation {
    /// The longest reason that a record carries.
    package static let sizeBytesMax = 512
    /// The most bytes of `AttemptOutputs.failure` that are stored in a reason.
    package static let failureSizeBytesMax = 160

    /// The stored form, in UTF-8.
    package let bytes: [UInt8]
    /// The typed cause; `nil` for free text.
    package let cause: Cause?

    /// Parses a reason from its stored form.
    package init(stored: String) {
        self.init(bytes: Array(stored.cut(toBytes: Self.sizeBytesMax).utf8))
    }

    /// Makes a reason that has only a cause.
    package init(_ cause: Cause) { self.init(cause.text) }

    private init(bytes: [UInt8]) {
        let head = bytes.prefix { $0 != 0 }
        let found = head.isEmpty ? nil : Cause(text: String(decoding: head, as: UTF8.self))
        self.bytes = bytes
        // As in earlier releases, a reason with extra fields is never parsed as a skipped run.
        if case .skipped = found, head.count < bytes.count { cause = nil } else { cause = found }
    }

    /// Makes a reason without outputs.
    public init(stringLiteral text: String) {
        self.init(stored: Self.plain(text, Self.sizeBytesMax))
    }

    /// Encodes a reason, truncating `text` if needed to leave room for `outputs`.
    ///
    /// NUL bytes separate the fields, so those in `text` are replaced; otherwise a task could forge
    /// outputs. Remarks get whatever space is left.
    package init(
        _ text: String, outputs: AttemptOutputs = AttemptOutputs(), start: CheckpointStart? = nil,
        rankZero: FencingToken? = nil, cancels: FinalCancels? = nil, gpus: GPUUsage? = nil
    ) {
        var fields: [UInt8] = []
        func add(_ field: String) { fields += [0] + field.utf8 }
        if let files = outputs.files { add("f" + Self.field(files)) }
        if let marks = outputs.marks { add("d" + Self.field(marks)) }
        if let log = outputs.log { add("l" + Self.field(log)) }
        if let checkpoint = outputs.checkpoint { add("c" + Self.field(checkpoint)) }
        if let start { add("b" + Self.field(start)) }
        if let rankZero { add("z\(rankZero.generation):\(rankZero.index)") }
        if let cancels { add("k" + cancels.text) }
        if outputs.isLogUnstored { add("u") }
        if outputs.isFromRow { add("r") }
        if let members = outputs.failedMembers { add("m" + members.text) }
        if let error = outputs.failure { add("e" + Self.plain(error, Self.failureSizeBytesMax)) }
        // Limits and usage count a part by its card's size, so the text gives way to that.
        var gpuField = gpus.map { "g" + $0.field }
        if let field = gpuField, gpus?.cardMebibytes != nil,
            fields.count + field.utf8.count < Self.sizeBytesMax
        {
            add(field)
            gpuField = nil
        }
        let head = Self.plain(text, Self.sizeBytesMax - fields.count).utf8
        // Reserve three bytes per remark for its cause: a NUL and two letters.
        let remarks = outputs.remarks.prefix(
            max(Self.sizeBytesMax - head.count - fields.count, 0) / 3)
        var reserved = 3 * remarks.count
        func room() -> Int { Self.sizeBytesMax - head.count - fields.count - reserved }
        if let gpuField, gpuField.utf8.count < room() { add(gpuField) }
        for case (let key, let notice?) in [("o", outputs.overwritten), ("n", outputs.inputNotice)]
        {
            let kept = Self.plain(notice, room() - 2)
            if !kept.isEmpty { add(key + kept) }
        }
        for remark in remarks {
            add("x\(remark.cause.letter)" + Self.plain(remark.detail(sizeBytesMax: room()), room()))
            reserved -= 3
        }
        self.init(bytes: Array(head) + fields)
    }

    /// Whether there is neither a text nor a field.
    package var isEmpty: Bool { bytes.isEmpty }

    /// Whether the reason has a message text before its encoded fields.
    package var hasText: Bool { bytes.first ?? 0 != 0 }

    /// The reason's raw stored text, for building another reason; for display, use `message`.
    package var text: String { String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self) }

    /// The attempt's outputs; fields of a newer version, and malformed ones, are skipped.
    package var outputs: AttemptOutputs {
        var outputs = AttemptOutputs()
        for field in fields {
            let content = String(decoding: field.dropFirst(), as: UTF8.self)
            switch field.first {
            case UInt8(ascii: "f"): outputs.files = Self.tree(content)
            case UInt8(ascii: "d"): outputs.marks = Self.tree(content)
            case UInt8(ascii: "x"): outputs.remarks += Self.remark(field.dropFirst())
            case UInt8(ascii: "l"): outputs.log = Self.tree(content)
            case UInt8(ascii: "c"): outputs.checkpoint = Self.checkpoint(content)
            case UInt8(ascii: "u"): outputs.isLogUnstored = true
            case UInt8(ascii: "r"): outputs.isFromRow = true
            case UInt8(ascii: "m"): outputs.failedMembers = MemberBitmap(text: Array(content.utf8))
            case UInt8(ascii: "e"): outputs.failure = content
            case UInt8(ascii: "o"): outputs.overwritten = content
            case UInt8(ascii: "n"): outputs.inputNotice = content
            default: continue
            }
        }
        return outputs
    }

    /// The checkpoint that the attempt started from; set only in a started attempt's row.
    package var start: CheckpointStart? {
        guard let field = fields.last(where: { $0.first == UInt8(ascii: "b") }) else { return nil }
        let parts = String(decoding: field.dropFirst(), as: UTF8.self)
            .split(separator: ":", omittingEmptySubsequences: false)
        return CheckpointStart(
            time: parts.first.flatMap { Int64($0) }.map { WallTime(milliseconds: $0) },
            caveat: parts.dropFirst().first.flatMap { .init(rawValue: String($0)) })
    }

    /// The fencing token of rank 0's claim, which identifies the attempt that a rank belonged to.
    ///
    /// It is also set in the outcome of the whole task, if every rank reported its exit in that
    /// attempt.
    package var rankZero: FencingToken? {
        guard let field = fields.last(where: { $0.first == UInt8(ascii: "z") }) else { return nil }
        let parts = String(decoding: field.dropFirst(), as: UTF8.self).split(separator: ":")
        guard parts.count == 2, let generation = UInt32(parts[0]), let index = UInt64(parts[1])
        else { return nil }
        return FencingToken(generation: generation, index: index)
    }

    /// The array members that count as canceled; set only in a stopped array's outcome, and only by
    /// version 0.4.0 or later.
    package var cancels: FinalCancels? {
        fields.last { $0.first == UInt8(ascii: "k") }
            .flatMap { FinalCancels(text: String(decoding: $0.dropFirst(), as: UTF8.self)) }
    }

    /// The attempt's GPU usage; `nil` if none was recorded, or if the stored reason had no room for
    /// it.
    package var gpus: GPUUsage? {
        fields.last { $0.first == UInt8(ascii: "g") }.flatMap {
            GPUUsage(field: String(decoding: $0.dropFirst(), as: UTF8.self))
        }
    }

    /// Returns a reason for a lost attempt, with the message `text`; only `start`, `rankZero` and
    /// a card of known size are copied from `self`.
    package func lost(_ text: String) -> OutcomeReason {
        OutcomeReason(
            text, start: start, rankZero: rankZero, gpus: gpus?.cardMebibytes == nil ? nil : gpus)
    }

    private var fields: [ArraySlice<UInt8>] { bytes.drop { $0 != 0 }.split(separator: 0) }

    private static func field(_ start: CheckpointStart) -> String {
        "\(start.time.map { String($0.milliseconds) } ?? ""):\(start.caveat?.rawValue ?? "")"
    }

    private static func field(_ checkpoint: Checkpoint) -> String {
        "\(checkpoint.token.generation):\(checkpoint.token.index):\(checkpoint.sequence):"
            + "\(checkpoint.time.milliseconds):\(field(checkpoint.tree))"
    }

    private static func checkpoint(_ field: String) -> Checkpoint? {
        let parts = field.split(separator: ":", maxSplits: 4)
        guard parts.count == 5, let generation = UInt32(parts[0]), let index = UInt64(parts[1]),
            let sequence = UInt64(parts[2]), sequence <= Checkpoint.finalSequence,
            let time = Int64(parts[3]), let tree = tree(String(parts[4]))
        else { return nil }
        return Checkpoint(
            token: FencingToken(generation: generation, index: index), sequence: sequence,
            tree: tree, time: WallTime(milliseconds: time))
    }

    private static func remark(_ field: ArraySlice<UInt8>) -> [OutputRemark] {
        OutputRemark.Cause.allCases.filter { $0.letter.asciiValue == field.first }.map {
            OutputRemark($0, detail: String(decoding: field.dropFirst(), as: UTF8.self))
        }
    }

    private static func field(_ tree: FileTree) -> String {
        "\(tree.digest.hex):\(tree.sizeBytes):\(tree.entryCount)"
    }

    private static func tree(_ field: String) -> FileTree? {
        let parts = field.split(separator: ":").map(String.init)
        guard parts.count == 3, let digest = BlobDigest(hex: parts[0]),
            let size = UInt64(parts[1]), let count = UInt64(parts[2])
        else { return nil }
        return FileTree(digest: digest, sizeBytes: size, entryCount: count)
    }

    private static func plain(_ text: String, _ sizeBytesMax: Int) -> String {
        var kept = String.UnicodeScalarView()
        var sizeBytes = 0
        for scalar in text.unicodeScalars {
            sizeBytes += UTF8.width(scalar)
            guard sizeBytes <= sizeBytesMax else { break }
            kept.append(scalar == "\0" ? " " : scalar)
        }
        return String(kept)
    }
}

extension OutcomeReason: WireCodable {
    /// Writes the stored bytes unchanged.
    public func encode(into writer: inout ByteWriter) { writer.blob(bytes) }

    /// Reads a reason of at most `sizeBytesMax` bytes.
    public init(from reader: inout ByteReader) throws(CodecError) {
        self.init(stored: try reader.string(max: Self.sizeBytesMax))
    }
}

extension String {
    /// The longest prefix that fits in `limit` bytes of UTF-8, cut between characters.
    package func cut(toBytes limit: Int) -> String {
        guard utf8.count > limit else { return self }
        var kept = prefix(limit)
        while kept.utf8.count > limit { kept.removeLast() }
        return String(kept)
    }
}
