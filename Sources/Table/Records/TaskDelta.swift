import CRDT
package import Model

/// Some fields of a record, with the dots of the changes that set them, as sent to peers.
///
/// The whole record is a delta too. A node that lacks the task ignores a delta without the
/// submission, and does not record its dots.
struct TaskDelta: Hashable, Sendable {
    var id: TaskID
    var boxedSubmission: Box<TaskRecord.Submission>?
    var isCancelRequested = false
    var rows: [AttemptRow] = []
    /// Diffs against attempt rows that peers already have; each is sent instead of its full row.
    var patches: [AttemptRow.Key: RowPatch] = [:]
    /// Received patches that are not yet matched to their rows.
    var unplaced: [RowPatch] = []
    var boxedClose: Box<TaskRecord.Close>?
    /// The dots of duplicate submissions of the task.
    var births: [BirthDot] = []
    var boxedFolded: Box<TaskRecord.Folded>?
    var boxedPause: Box<PauseRegister>?
    var boxedCheckpoints: Box<CheckpointRegister>?
    var boxedExtras: Box<CheckpointExtras>?
    var boxedRoster: Box<Roster>?
    var boxedMarks: Box<ResultMarks>?
    var boxedFolders: Box<KeptFolders>?
    var boxedUpdates: Box<TaskUpdates>?
    var unknown = UnknownFields()
    var dots: DotList = []

    init(id: TaskID, dots: DotList) {
        self.id = id
        self.dots = dots
    }

    /// Makes a delta that contains the whole record.
    init(_ record: TaskRecord) {
        id = record.id
        boxedSubmission = record.content.submission
        isCancelRequested = record.isCancelRequested
        rows = record.attempts
        boxedClose = record.content.close
        if record.content.manyBirths.count > 1 {
            births = record.births.filter { $0 != record.birth }
        }
        unknown = record.unknown
        folded = record.content.folded
        boxedPause = record.content.pause
        boxedCheckpoints = record.content.checkpoints
        boxedExtras = record.content.checkpointExtras
        boxedRoster = record.content.roster
        boxedMarks = record.content.marks
        boxedFolders = record.content.keptFolders
        boxedUpdates = record.content.updates
        dots = record.dots
    }

    var submission: TaskRecord.Submission? {
        get { boxedSubmission?.content }
        set { boxedSubmission = newValue.map(Box.init) }
    }

    var close: TaskRecord.Close? {
        get { boxedClose?.content }
        set { boxedClose = newValue.map(Box.init) }
    }

    var folded: TaskRecord.Folded {
        get { boxedFolded?.content ?? TaskRecord.Folded() }
        set { boxedFolded = newValue.isEmpty ? nil : Box(newValue) }
    }

    /// Merges in a later delta of the same task, so that both are sent as one.
    ///
    /// Lists stop growing once they exceed the limit of `isReadable`, because the whole record is
    /// then sent instead.
    mutating func absorb(_ later: TaskDelta) {
        boxedSubmission = boxedSubmission ?? later.boxedSubmission
        isCancelRequested = isCancelRequested || later.isCancelRequested
        for row in later.rows { absorb(row, patch: later.patches[row.key]) }
        boxedClose = later.boxedClose ?? boxedClose
        for birth in later.births
        where births.count <= TaskRecord.birthsMax && !births.contains(birth) {
            births.append(birth)
        }
        if let theirs = later.boxedFolded { folded.join(theirs.content) }
        if var theirs = later.boxedPause?.content {
            if let own = boxedPause { theirs.join(own.content) }
            boxedPause = Box(theirs)
        }
        if var theirs = later.boxedCheckpoints?.content {
            if let own = boxedCheckpoints { theirs.join(own.content) }
            boxedCheckpoints = Box(theirs)
        }
        if var theirs = later.boxedExtras?.content {
            if let own = boxedExtras { theirs.join(own.content) }
            boxedExtras = Box(theirs)
        }
        if let theirs = later.boxedRoster, theirs.content.supersedes(boxedRoster?.content) {
            boxedRoster = theirs
        }
        if var theirs = later.boxedMarks?.content {
            if let own = boxedMarks { theirs.join(own.content) }
            boxedMarks = Box(theirs)
        }
        if var theirs = later.boxedFolders?.content {
            if let own = boxedFolders { theirs.join(own.content) }
            boxedFolders = Box(theirs)
        }
        if var theirs = later.boxedUpdates?.content {
            if let own = boxedUpdates { theirs.join(own.content) }
            boxedUpdates = Box(theirs)
        }
        unknown.join(later.unknown)
        for dot in later.dots where dots.count <= TaskRecord.dotsMax && !dots.contains(dot) {
            dots.append(dot)
        }
    }

    /// Replaces a row with its later version, and combines the patches of the two.
    private mutating func absorb(_ row: AttemptRow, patch: RowPatch?) {
        guard let index = rows.firstIndex(where: { $0.key == row.key }) else {
            guard rows.count <= TaskRecord.attemptsMax else { return }
            rows.append(row)
            patches[row.key] = patch
            return
        }
        if let first = patches[row.key], let later = patch {
            patches[row.key] = first.followed(by: later, to: row, after: rows[index])
        } else {
            patches[row.key] = nil
        }
        rows[index] = row
    }

    /// Whether the delta is within a receiver's limits; if not, the whole record is sent.
    var isReadable: Bool {
        dots.count <= TaskRecord.dotsMax && rows.count <= TaskRecord.attemptsMax
            && births.count <= TaskRecord.birthsMax
    }
}

extension TaskRecord.Submission: WireCodable {
    /// Writes birth dot, time and spec.
    package func encode(into writer: inout ByteWriter) {
        birth.encode(into: &writer)
        submitted.encode(into: &writer)
        spec.encode(into: &writer)
        writer.raw(unknownTail)
    }

    /// Reads birth dot, time and spec, and preserves trailing bytes.
    package init(from reader: inout ByteReader) throws(CodecError) {
        let birth = try BirthDot(from: &reader)
        let submitted = try WallTime(from: &reader)
        self.init(birth: birth, spec: try TaskSpec(from: &reader), submitted: submitted)
        unknownTail = try reader.tail(max: UnknownFields.tailSizeBytesMax)
    }
}

extension TaskRecord.Close: WireCodable {
    /// Writes the outcome, its token and its time.
    package func encode(into writer: inout ByteWriter) {
        outcome.encode(into: &writer)
        writer.bool(token != nil)
        token?.encode(into: &writer)
        time.encode(into: &writer)
        writer.raw(unknownTail)
    }

    /// Reads a task's close, and preserves the bytes that a newer version added.
    package init(from reader: inout ByteReader) throws(CodecError) {
        outcome = try TaskOutcome(from: &reader)
        token = try reader.bool() ? try FencingToken(from: &reader) : nil
        time = try WallTime(from: &reader)
        unknownTail = try reader.tail(max: UnknownFields.tailSizeBytesMax)
    }
}

extension TaskDelta: WireCodable {
    private enum Tag {
        static let submission: UInt64 = 1
        static let cancel: UInt64 = 2
        static let rows: UInt64 = 3
        static let close: UInt64 = 4
        static let dots: UInt64 = 5
        static let births: UInt64 = 6
        static let patches: UInt64 = 7
        static let summary: UInt64 = 8
        static let page: UInt64 = 9
        static let pause: UInt64 = 10
        static let checkpoints: UInt64 = 11
        static let roster: UInt64 = 12
        static let checkpointExtras: UInt64 = 13
        static let marks: UInt64 = 14
        static let keptFolders: UInt64 = 15
    }

    func encode(into writer: inout ByteWriter) {
        id.encode(into: &writer)
        writer.counted { encodeFields(into: &$0, withDots: true) }
    }

    /// The encoding without the dots, so that equal content gives equal bytes.
    var contentBytes: [UInt8] {
        var writer = ByteWriter(reservingBytes: 256)
        id.encode(into: &writer)
        encodeFields(into: &writer, withDots: false)
        return writer.bytes
    }

    private func encodeFields(into writer: inout ByteWriter, withDots: Bool) {
        guard !unknown.isEmpty else { return encodeKnownFields(into: &writer, withDots: withDots) }
        var known = ByteWriter()
        encodeKnownFields(into: &known, withDots: withDots)
        var others = ByteWriter()
        unknown.encode(into: &others)
        writer.fields(known.bytes, and: others.bytes)
    }

    private func encodeKnownFields(into fields: inout ByteWriter, withDots: Bool) {
        if let boxedSubmission {
            fields.field(Tag.submission) { boxedSubmission.content.encode(into: &$0) }
        }
        if isCancelRequested { fields.field(Tag.cancel) { $0.byte(1) } }
        let whole = patches.isEmpty ? rows : rows.filter { patches[$0.key] == nil }
        if !whole.isEmpty {
            let sorted = whole.count > 1 ? whole.sorted { $0.key < $1.key } : whole
            fields.field(Tag.rows) { $0.list(sorted) { $1.encode(into: &$0) } }
        }
        if let boxedClose { fields.field(Tag.close) { boxedClose.content.encode(into: &$0) } }
        if withDots, !dots.isEmpty { fields.field(Tag.dots) { encodeDots(into: &$0) } }
        if !births.isEmpty {
            fields.field(Tag.births) { $0.list(births.sorted()) { $1.encode(into: &$0) } }
        }
        if !patches.isEmpty {
            let sorted = patches.keys.sorted().compactMap { patches[$0] }
            fields.field(Tag.patches) { $0.list(sorted) { $1.encode(into: &$0) } }
        }
        if let folded = boxedFolded?.content {
            if !folded.summary.isEmpty {
                fields.field(Tag.summary) { folded.summary.encode(into: &$0) }
            }
            if !folded.page.isEmpty { fields.field(Tag.page) { folded.page.encode(into: &$0) } }
        }
        if let boxedPause { fields.field(Tag.pause) { boxedPause.content.encode(into: &$0) } }
        if let boxedCheckpoints {
            fields.field(Tag.checkpoints) { boxedCheckpoints.content.encode(into: &$0) }
        }
        if let boxedRoster { fields.field(Tag.roster) { boxedRoster.content.encode(into: &$0) } }
        if let boxedExtras {
            fields.field(Tag.checkpointExtras) { boxedExtras.content.encode(into: &$0) }
        }
        if let boxedMarks { fields.field(Tag.marks) { boxedMarks.content.encode(into: &$0) } }
        if let boxedFolders {
            fields.field(Tag.keptFolders) { boxedFolders.content.encode(into: &$0) }
        }
        boxedUpdates?.content.encode(into: &fields)
    }

    /// Writes the dots sorted and grouped by origin; arrival order is local to a node.
    private func encodeDots(into writer: inout ByteWriter) {
        if dots.count == 1 {
            writer.fixed64(dots[0].origin)
            writer.varint(1)
            return writer.varint(dots[0].sequence)
        }
        let sorted = dots.sorted()
        var first = 0
        while first < sorted.count {
            let origin = sorted[first].origin
            let end = sorted[first...].firstIndex { $0.origin != origin } ?? sorted.count
            writer.fixed64(origin)
            writer.list(sorted[first..<end]) { $0.varint($1.sequence) }
            first = end
        }
    }

    /// The largest encoding of one delta.
    static let sizeBytesMax =
        TaskSpec.sizeBytesMax + max(ArraySummary.sizeBytesMax, Roster.sizeBytesMax) + (64 << 10)

    init(from reader: inout ByteReader) throws(CodecError) {
        let id = try TaskID(from: &reader)
        try self.init(id: id, fields: try reader.blob(max: TaskDelta.sizeBytesMax))
    }

    /// Reads the fields of a task's delta; those of a newer version are kept.
    init(id: TaskID, fields bytes: ArraySlice<UInt8>) throws(CodecError) {
        self.init(id: id, dots: [])
        var fields = ByteReader(bytes)
        let frames = try fields.fields { (tag, content) throws(CodecError) in
            switch tag {
            case Tag.submission: boxedSubmission = Box(try TaskRecord.Submission(from: &content))
            case Tag.cancel:
                guard try content.byte() == 1 else { throw .malformed }
                isCancelRequested = true
            case Tag.rows:
                rows = try content.list(max: TaskRecord.attemptsMax) {
                    (reader) throws(CodecError) in try AttemptRow(from: &reader)
                }
            case Tag.close: boxedClose = Box(try TaskRecord.Close(from: &content))
            case Tag.dots: dots = try TaskDelta.dots(from: &content)
            case Tag.births:
                births = try content.list(max: TaskRecord.birthsMax) {
                    (reader) throws(CodecError) in try BirthDot(from: &reader)
                }
            case Tag.patches:
                unplaced = try content.list(max: TaskRecord.attemptsMax) {
                    (reader) throws(CodecError) in try RowPatch(from: &reader)
                }
            case Tag.summary: folded.summary = try ArraySummary(from: &content)
            case Tag.page: folded.page = try ResultPage(from: &content)
            case Tag.pause: boxedPause = Box(try PauseRegister(from: &content))
            case Tag.checkpoints: boxedCheckpoints = Box(try CheckpointRegister(from: &content))
            case Tag.roster: boxedRoster = Box(try Roster(from: &content))
            case Tag.checkpointExtras: boxedExtras = Box(try CheckpointExtras(from: &content))
            case Tag.marks: boxedMarks = Box(try ResultMarks(from: &content))
            case Tag.keptFolders: boxedFolders = Box(try KeptFolders(from: &content))
            case TaskUpdates.tags:
                var updates = boxedUpdates?.content ?? TaskUpdates()
                try updates.read(tag, from: &content)
                boxedUpdates = Box(updates)
            default:
                _ = content.rest()
                return false
            }
            return true
        }
        if !frames.isEmpty { unknown = try UnknownFields(frames: frames) }
    }

    private static func dots(from reader: inout ByteReader) throws(CodecError) -> DotList {
        var dots: DotList = []
        while reader.remaining > 0 {
            let origin = try reader.fixed64()
            let count = try reader.varint(max: UInt64(TaskRecord.dotsMax - dots.count))
            guard count > 0 else { throw .notCanonical }
            for _ in 0..<count { dots.append(Dot(origin: origin, sequence: try reader.varint())) }
        }
        return dots
    }
}
