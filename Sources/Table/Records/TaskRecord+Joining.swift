import CRDT
import Model

extension TaskRecord {
    /// What a record made of a delta.
    struct Taken {
        /// Whether the delta builds upon a row that is not here; nothing of it was taken in.
        var isUnplaced = false
        /// Whether the content has grown.
        var hasGrown = false
        /// Mutations that the record did not name before.
        var newDots = DotList()
        /// Mutations that it names no longer.
        var oldDots = DotList()
        /// Births that it did not know before.
        var newBirths: [BirthDot] = []
        /// Births that it knows no longer.
        var oldBirths: [BirthDot] = []
        /// Whether the record is new to the table.
        var isRecordNew = false
        /// The submission that the record had before, if it has another one now.
        var replacedSubmission: Box<Submission>?
        /// Whether its summary, its page, its marks or its kept folders have grown.
        var hasFolded = false
        /// Whether the task is closed with this.
        var isCloseNew = false
        /// The close time that the record had before, if it has another one now.
        var replacedCloseTime: WallTime?
        /// The revision that the record had before.
        var revisionBefore: UInt64 = 0

        /// Whether there is anything to write down.
        var isNews: Bool { hasGrown || !newDots.isEmpty }
    }

    /// How a delta fits a record.
    enum Fit {
        /// It has been taken in before.
        case repeated
        /// It builds upon a row that is not here.
        case baseless
        /// It can be joined.
        case open
    }

    /// Where a delta comes from, and what becomes of it.
    struct Source {
        /// Who sent it.
        var sender: NodeID
        /// Whether the delta is passed on, and so is said again in short.
        var keepsPatches = false
        /// Whether patches fit their own row only; false for a mutation alone.
        var isStrict = true
        /// Whether this node made the delta, so that a full table takes it too.
        var isOwn = false
    }

    /// Joins the content of a delta of this task; returns whether anything has grown.
    mutating func join(_ delta: TaskDelta) -> Bool {
        var taken = Taken()
        content.join(delta, &taken)
        return taken.hasGrown
    }
}

extension TaskRecord.Content {
    /// How a delta fits, before anything is changed.
    @inline(__always)
    func fit(of delta: TaskDelta, isStrict: Bool) -> TaskRecord.Fit {
        guard !delta.unplaced.isEmpty else { return .open }
        // The row that it builds upon has been replaced by what it makes of it.
        if delta.dots.isSubset(of: dots) { return .repeated }
        for index in delta.unplaced.indices
        where !delta.unplaced[index].isNew
            && delta.unplaced[index].base(in: rows, isStrict: isStrict) == nil
        {
            return .baseless
        }
        return .open
    }

    /// Joins a delta of this task, and takes note of its dots.
    ///
    /// With news, the record gets the revision. Rows that patches stand for are put into the delta
    /// when it is passed on. What was made of it is put into `taken`, which is empty before: returned,
    /// it would be copied on its way.
    mutating func take(
        _ delta: inout TaskDelta, from source: TaskRecord.Source, revision: UInt64,
        fit: TaskRecord.Fit? = nil, _ taken: inout TaskRecord.Taken
    ) {
        taken.revisionBefore = self.revision
        switch fit ?? self.fit(of: delta, isStrict: source.isStrict) {
        case .repeated: return
        case .baseless:
            taken.isUnplaced = true
            return
        case .open: break
        }
        place(&delta, from: source, &taken)
        let closedBefore = close?.content.time
        join(delta, &taken)
        for index in delta.dots.indices where !dots.contains(delta.dots[index]) {
            dots.append(delta.dots[index])
            taken.newDots.append(delta.dots[index])
        }
        if dots.count > TaskRecord.dotsMax {
            let excess = dots.count - TaskRecord.dotsMax
            taken.oldDots = DotList(dots.prefix(excess))
            dots.removeFirst(excess)
        }
        taken.isCloseNew = closedBefore == nil && close != nil
        if closedBefore != close?.content.time { taken.replacedCloseTime = closedBefore }
        if taken.isNews { self.revision = revision }
    }

    /// Joins what patches make of the rows that they build upon.
    private mutating func place(
        _ delta: inout TaskDelta, from source: TaskRecord.Source, _ taken: inout TaskRecord.Taken
    ) {
        guard !delta.unplaced.isEmpty else { return }
        var isRowNew = false
        for index in delta.unplaced.indices {
            if source.keepsPatches {
                let patch = delta.unplaced[index]
                guard let row = made(by: patch, from: source) else { continue }
                delta.rows.append(row)
                delta.patches[row.key] = patch.passedOn(from: source.sender)
            }
            if join(delta.unplaced[index], from: source) { isRowNew = true }
        }
        delta.unplaced = []
        if isRowNew {
            taken.hasGrown = true
            updatePrints(isRestNew: false)
        }
    }

    private func made(by patch: RowPatch, from source: TaskRecord.Source) -> AttemptRow? {
        guard let index = patch.base(in: rows, isStrict: source.isStrict) else {
            return patch.newRow(from: source.sender)
        }
        return patch.applied(to: rows.values[index].row)
    }

    private mutating func join(_ patch: RowPatch, from source: TaskRecord.Source) -> Bool {
        guard let index = patch.base(in: rows, isStrict: source.isStrict) else {
            return patch.newRow(from: source.sender).map { rows.join(HeldRow($0)) } ?? false
        }
        return rows.grow(at: index) { $0.join(patch) }
    }

    /// Joins all that a delta says, apart from patches.
    mutating func join(_ delta: TaskDelta, _ taken: inout TaskRecord.Taken) {
        var isRestNew = false
        if let theirs = delta.boxedSubmission, join(theirs, &taken) { isRestNew = true }
        for birth in delta.births where join(birth: birth, &taken) { isRestNew = true }
        if delta.isCancelRequested, cancel.join(RaisedFlag(isRaised: true)) { isRestNew = true }
        if let theirs = delta.boxedClose, join(close: theirs) { isRestNew = true }
        if !delta.unknown.isEmpty, unknown.join(delta.unknown) { isRestNew = true }
        if join(folded: delta, &taken) { isRestNew = true }
        if let theirs = delta.boxedPause, join(pause: theirs.content) { isRestNew = true }
        if let theirs = delta.boxedCheckpoints, join(theirs.content) { isRestNew = true }
        if let theirs = delta.boxedExtras, join(theirs.content) { isRestNew = true }
        if let theirs = delta.boxedMarks, join(theirs.content) {
            (taken.hasFolded, isRestNew) = (true, true)
        }
        if let theirs = delta.boxedFolders, join(theirs.content) {
            (taken.hasFolded, isRestNew) = (true, true)
        }
        if let theirs = delta.boxedRoster, theirs.content.supersedes(roster?.content) {
            (roster, isRestNew) = (theirs, true)
        }
        var isRowNew = false
        for row in delta.rows where rows.join(HeldRow(row)) { isRowNew = true }
        guard isRestNew || isRowNew else { return }
        taken.hasGrown = true
        updatePrints(isRestNew: isRestNew)
    }

    /// Write-once: of two that differ, everybody keeps the one that precedes the other, and the
    /// births of both.
    private mutating func join(
        _ theirs: Box<TaskRecord.Submission>, _ taken: inout TaskRecord.Taken
    ) -> Bool {
        let isBirthNew = join(birth: theirs.content.birth, &taken)
        guard theirs != submission, theirs.content.precedes(submission.content) else {
            return isBirthNew
        }
        taken.replacedSubmission = submission
        submission = theirs
        folded = folded.fitted(to: theirs.content.spec)
        return true
    }

    private mutating func join(folded delta: TaskDelta, _ taken: inout TaskRecord.Taken) -> Bool {
        guard let theirs = delta.boxedFolded else { return false }
        var joined = folded
        taken.hasFolded = joined.join(theirs.content.fitted(to: submission.content.spec))
        if taken.hasFolded { folded = joined }
        return taken.hasFolded
    }

    private mutating func join(pause theirs: PauseRegister) -> Bool {
        var joined = pause?.content ?? PauseRegister()
        guard joined.join(theirs) else { return false }
        pause = Box(joined)
        return true
    }

    private mutating func join(_ theirs: CheckpointRegister) -> Bool {
        var joined = checkpoints?.content ?? CheckpointRegister()
        guard joined.join(theirs) else { return false }
        checkpoints = Box(joined)
        return true
    }

    private mutating func join(_ theirs: CheckpointExtras) -> Bool {
        var joined = checkpointExtras?.content ?? CheckpointExtras()
        guard joined.join(theirs) else { return false }
        checkpointExtras = Box(joined)
        return true
    }

    private mutating func join(_ theirs: ResultMarks) -> Bool {
        var joined = marks?.content ?? ResultMarks()
        guard joined.join(theirs) else { return false }
        marks = Box(joined)
        return true
    }

    private mutating func join(_ theirs: KeptFolders) -> Bool {
        var joined = keptFolders?.content ?? KeptFolders()
        guard joined.join(theirs) else { return false }
        keptFolders = Box(joined)
        return true
    }

    /// There is one close; should two ever meet, everybody keeps the one whose bytes are smaller.
    private mutating func join(close theirs: Box<TaskRecord.Close>) -> Bool {
        if let close {
            guard close != theirs,
                theirs.content.encoded.lexicographicallyPrecedes(close.content.encoded)
            else { return false }
        }
        close = theirs
        return true
    }

    /// Takes in a birth; beyond the bound, the smallest are kept.
    private mutating func join(birth: BirthDot, _ taken: inout TaskRecord.Taken) -> Bool {
        let isKnown =
            manyBirths.isEmpty
            ? birth == submission.content.birth : manyBirths.contains(birth)
        guard !isKnown else { return false }
        var all = births
        let index = all.firstIndex { $0 > birth } ?? all.count
        guard index < TaskRecord.birthsMax else { return false }
        all.insert(birth, at: index)
        if all.count > TaskRecord.birthsMax { taken.oldBirths.append(all.removeLast()) }
        manyBirths = all
        taken.newBirths.append(birth)
        return true
    }

    // MARK: Fingerprint

    /// Brings the fingerprint up to date: a sum over the parts, so that a change of a row costs no
    /// more than that row.
    mutating func updatePrints(isRestNew: Bool) {
        if isRestNew { restPrint = printOfRest() }
        var sum = restPrint
        for held in rows.values { sum &+= Fingerprint.mix(held.print) }
        print = Fingerprint.mix(sum)
    }

    private func printOfRest() -> UInt64 {
        var rest = TaskDelta(id: id, dots: [])
        rest.boxedSubmission = submission
        rest.isCancelRequested = cancel.isRaised
        rest.boxedClose = close
        rest.births = manyBirths.filter { $0 != submission.content.birth }
        rest.unknown = unknown
        rest.folded = folded
        rest.boxedPause = pause
        rest.boxedCheckpoints = checkpoints
        rest.boxedExtras = checkpointExtras
        rest.boxedRoster = roster
        rest.boxedMarks = marks
        rest.boxedFolders = keptFolders
        return Fingerprint.of(rest.contentBytes)
    }
}

extension TaskRecord.Submission {
    /// Orders by bytes; but a schedule with an earlier start comes first, since its client may have
    /// been promised the runs in between.
    fileprivate func precedes(_ other: TaskRecord.Submission) -> Bool {
        let start = spec.schedule?.start.value ?? .max
        let otherStart = other.spec.schedule?.start.value ?? .max
        guard start == otherStart else { return start < otherStart }
        let repeats = spec.schedule?.repeatsAfter?.milliseconds ?? .max
        let otherRepeats = other.spec.schedule?.repeatsAfter?.milliseconds ?? .max
        guard repeats == otherRepeats else { return repeats < otherRepeats }
        return encoded.lexicographicallyPrecedes(other.encoded)
    }
}
