import CRDT
package import Model

/// A task's replicated state: a lattice whose fields are lattices.
///
/// A single reference with copy-on-write content, so the table changes its own records in place.
package struct TaskRecord: Sendable {
    /// The part of a record that is fixed at submission.
    package struct Submission: Hashable, Sendable {
        /// The submission's dot: the accepting daemon's boot ID, and a sequence number.
        var birth: BirthDot
        /// The task as submitted.
        package var spec: TaskSpec
        /// The submission time, by the accepting node's clock.
        var submitted: WallTime
        /// Trailing bytes written by a newer version.
        var unknownTail: [UInt8] = []

        package init(
            birth: BirthDot, spec: TaskSpec, submitted: WallTime, unknownTail: [UInt8] = []
        ) {
            (self.birth, self.spec, self.submitted) = (birth, spec, submitted)
            self.unknownTail = unknownTail
        }
    }

    /// The task's final result, as committed by the lock.
    package struct Close: Hashable, Sendable {
        /// How the task ended.
        package var outcome: TaskOutcome
        /// The token of the claim that closed the task; `nil` if no node held the task.
        package var token: FencingToken?
        var time: WallTime
        var unknownTail: [UInt8] = []

        /// About how many bytes the task takes in the lock's table.
        var lockSizeBytes: Int { PartCost.lockEntrySizeBytes + outcome.reason.bytes.count }
    }

    /// A record's attempt rows: the 16 with the highest tokens.
    typealias Rows = TopMap<16, HeldRow>

    /// A record's rarely set fields, boxed so that a record without them spends only one machine
    /// word on them.
    struct Rarities: Hashable, Sendable {
        var manyBirths: [BirthDot] = []
        var unknown = UnknownFields()
        var folded = Folded()
        var pause: Box<PauseRegister>?
        var checkpoints: Box<CheckpointRegister>?
        var checkpointExtras: Box<CheckpointExtras>?
        var roster: Box<Roster>?
        var marks: Box<ResultMarks>?
        var keptFolders: Box<KeptFolders>?
        var updates: Box<TaskUpdates>?
        // These two are derived on each node, and not replicated.
        var inherited: Box<TaskUpdates>?
        var specInForce: Box<TaskSpec>?
    }

    /// A record's fields; those that every change touches are adjacent, to reduce cache misses.
    struct Content: Sendable {
        var rows = Rows()
        var revision: UInt64 = 0
        /// The record's fingerprint without its attempt rows; the field `print` includes them.
        var restPrint: UInt64 = 0
        var print: UInt64 = 0
        var dots = DotList()
        var cancel = RaisedFlag()
        /// The state under which the table's `stateCounts` includes the task.
        var countedState: TaskState?
        /// The top byte of `endSeenMinutes`, which is split up to fit into struct padding.
        private var endSeenHigh: UInt8 = 0
        private var endSeenLow: UInt16 = 0

        let id: TaskID
        var submission: Box<Submission>
        var close: Box<Close>?
        private var rarities: Box<Rarities>?

        init(id: TaskID, submission: Box<Submission>) {
            self.id = id
            self.submission = submission
        }

        /// The node's `RunningTime` when it saw the task's end.
        var endSeenMinutes: UInt32 {
            get { UInt32(endSeenHigh) << 16 | UInt32(endSeenLow) }
            set {
                endSeenHigh = UInt8(truncatingIfNeeded: newValue >> 16)
                endSeenLow = UInt16(truncatingIfNeeded: newValue)
            }
        }

        /// All submission dots, sorted; empty if the task has only one.
        var manyBirths: [BirthDot] {
            get { rarities?.content.manyBirths ?? [] }
            set { change { $0.manyBirths = newValue } }
        }

        /// Unknown fields written by newer versions.
        var unknown: UnknownFields {
            get { rarities?.content.unknown ?? UnknownFields() }
            set { change { $0.unknown = newValue } }
        }

        /// An array's summary, or a result page's entries.
        var folded: Folded {
            get { rarities?.content.folded ?? Folded() }
            set { change { $0.folded = newValue } }
        }

        /// Whether a schedule is paused; `nil` if it never was.
        var pause: Box<PauseRegister>? {
            get { rarities?.content.pause }
            set { change { $0.pause = newValue } }
        }

        /// A task's checkpoints; `nil` until one has been stored or has failed.
        var checkpoints: Box<CheckpointRegister>? {
            get { rarities?.content.checkpoints }
            set { change { $0.checkpoints = newValue } }
        }

        /// The checkpoints excluded from automatic resume, and the latest notice about a
        /// checkpoint; `nil` if the task has neither.
        var checkpointExtras: Box<CheckpointExtras>? {
            get { rarities?.content.checkpointExtras }
            set { change { $0.checkpointExtras = newValue } }
        }

        /// The latest roster that rank 0 wrote for the other ranks.
        var roster: Box<Roster>? {
            get { rarities?.content.roster }
            set { change { $0.roster = newValue } }
        }

        /// The status of the task's results; `nil` while all are unfetched.
        var marks: Box<ResultMarks>? {
            get { rarities?.content.marks }
            set { change { $0.marks = newValue } }
        }

        /// The attempts' folders that nodes keep on disk; `nil` until there is one.
        var keptFolders: Box<KeptFolders>? {
            get { rarities?.content.keptFolders }
            set { change { $0.keptFolders = newValue } }
        }

        /// The changes since the submission; `nil` until there is one.
        var updates: Box<TaskUpdates>? {
            get { rarities?.content.updates }
            set { change { $0.updates = newValue } }
        }

        /// The updates of the array or task that this record is part of.
        var inherited: Box<TaskUpdates>? {
            get { rarities?.content.inherited }
            set { change { $0.inherited = newValue } }
        }

        /// The spec with all updates applied; `nil` if there are none.
        var specInForce: Box<TaskSpec>? {
            get { rarities?.content.specInForce }
            set { change { $0.specInForce = newValue } }
        }

        private mutating func change(_ body: (inout Rarities) -> Void) {
            var content = rarities?.content ?? Rarities()
            body(&content)
            rarities = content == Rarities() ? nil : Box(content)
        }

        /// All submission dots of the task, sorted; all are collected with it.
        ///
        /// There are several if partitioned nodes accepted the same submission; the `birthsMax`
        /// smallest are kept.
        var births: [BirthDot] {
            manyBirths.isEmpty ? [submission.content.birth] : manyBirths
        }
    }

    /// Copy-on-write storage: mutated only while uniquely referenced.
    private final class Storage: @unchecked Sendable {
        // The record's fields; Swift's exclusivity checks are off, as access is already exclusive.
        @exclusivity(unchecked) var content: Content

        init(_ content: Content) {
            self.content = content
        }
    }

    private var storage: Storage

    /// How many attempts a record shows: those with the highest tokens.
    static let attemptsMax = Rows.capacity
    /// The most dots that a record keeps.
    ///
    /// Dropped dots are reported to peers as obsolete. Peers still get the record through its newer
    /// dots, or by comparing fingerprints.
    static let dotsMax = 64
    /// The most submission dots that a record keeps.
    static let birthsMax = 8

    init(id: TaskID, submission: Box<Submission>) {
        var content = Content(id: id, submission: submission)
        content.updatePrints(isRestNew: true)
        storage = Storage(content)
    }

    var content: Content {
        @inline(__always)
        _read { yield storage.content }
        _modify {
            if !isKnownUniquelyReferenced(&storage) { storage = Storage(storage.content) }
            yield &storage.content
        }
    }

    // MARK: What the table knows

    /// The task's ID.
    package var id: TaskID { content.id }
    var submission: Submission { content.submission.content }
    /// The submission's dot: the accepting daemon's boot ID, and a sequence number.
    package var birth: BirthDot { submission.birth }
    /// The spec in force, borrowed because a copy would retain each of its fields.
    package var spec: TaskSpec {
        _read {
            if let updated = content.specInForce {
                yield updated.content
            } else {
                yield content.submission.content.spec
            }
        }
    }
    /// When the task was submitted, by the accepting node's clock.
    package var submitted: WallTime { submission.submitted }
    /// Whether a user has asked to cancel the task.
    package var isCancelRequested: Bool { content.cancel.isRaised }
    /// The final result that the lock committed, if any.
    package var outcome: TaskOutcome? { close?.outcome }
    /// When the task's close was recorded.
    package var closed: WallTime? { close?.time }
    /// The attempts, in rising order of their tokens.
    package var attempts: [AttemptRow] { content.rows.values.map(\.row) }
    /// The attempt with the highest token.
    package var latestAttempt: AttemptRow? { content.rows.values.last?.row }
    /// The final result that the lock committed, with its token.
    package var close: Close? { content.close?.content }
    var births: [BirthDot] { content.births }
    /// Unknown fields written by newer versions.
    var unknown: UnknownFields { content.unknown }
    /// The newest `dotsMax` dots merged into this record, in arrival order.
    var dots: DotList { content.dots }
    /// This node's table revision when the record last changed.
    var revision: UInt64 { content.revision }
    /// The state under which the table's `stateCounts` includes the task.
    var countedState: TaskState? { content.countedState }
    /// The node's `RunningTime` when it saw the task's end.
    var endSeenMinutes: UInt32 { content.endSeenMinutes }
    /// A hash of the content without the dots; equal on nodes that agree about the task.
    var fingerprint: UInt64 { content.print }

    /// The state shown to users: from the task's outcome, or else from its newest attempt.
    package var state: TaskState {
        if let outcome { return outcome.kind.phase.state }
        guard let attempt = latestAttempt else { return .queued }
        return attempt.phase.isTerminal && runsAgain ? .queued : attempt.phase.state
    }

    /// Whether the newest attempt has ended and another will follow.
    package var runsAgain: Bool {
        guard let attempt = latestAttempt else { return false }
        guard let end = attempt.end else {
            return attempt.phase == .canceled && !kind.standsForItself
        }
        return spec.runsAgain(after: end, attempt.count)
    }
}

extension TaskRecord: Fingerprinted {}

/// An attempt's row with its cached fingerprint.
struct HeldRow: KeyedLattice, Hashable, Sendable {
    private(set) var print: UInt64
    private(set) var row: AttemptRow

    init(_ row: AttemptRow) {
        self.row = row
        print = row.print
    }

    var key: AttemptRow.Key { row.key }

    /// A short fingerprint by which a patch identifies its base row.
    var mark: UInt32 { UInt32(truncatingIfNeeded: print) }

    @discardableResult
    mutating func join(_ other: HeldRow) -> Bool {
        guard row.join(other.row) else { return false }
        print = other.print
        return true
    }

    /// Merges in the result of applying a patch to this row.
    mutating func join(_ patch: RowPatch) -> Bool {
        // A later phase always wins, so patch in place without a copy.
        guard patch.phase > row.phase else { return join(HeldRow(patch.applied(to: row))) }
        patch.apply(to: &row)
        print = row.print
        return true
    }
}
