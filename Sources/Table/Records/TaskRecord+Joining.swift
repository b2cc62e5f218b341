import CRDT
import Model

extension TaskRecord {
    /// The result of merging a delta into a record.
    struct Taken {
        /// Whether the delta patches a missing row, and so was not merged at all.
        var isUnplaced = false
        /// Whether the merge changed the record's content.
        var hasGrown = false
        /// Dots added to the record.
        var newDots = DotList()
        /// Dots dropped from the record.
        var oldDots = DotList()
        /// Submission dots added to the record.
        var newBirths: [BirthDot] = []
        /// Submission dots dropped from the record.
        var oldBirths: [BirthDot] = []
        /// Whether the record is new to the table.
        var isRecordNew = false
        /// The previous submission, if the delta replaced it.
        var replacedSubmission: Box<Submission>?
        /// Whether the merge changed an array summary, result page, result marks or kept folders.
        var hasFolded = false
        /// Whether the merge changed the task's updates.
        var isUpdated = false
        /// Whether this delta closed the task.
        var isCloseNew = false
        /// The previous close time, if the delta replaced it.
        var replacedCloseTime: WallTime?
        /// The record's revision before the merge.
        var revisionBefore: UInt64 = 0

        /// Whether the record changed and must be persisted.
        var isNews: Bool { hasGrown || !newDots.isEmpty }
    }

    /// Whether a delta can be merged into a record.
    enum Fit {
        /// The delta was already merged.
        case repeated
        /// The delta patches a row that the record lacks.
        case baseless
        /// The delta can be merged.
        case open
    }

    /// A delta's sender, and the options for merging it.
    struct Source {
        /// The node that sent the delta.
        var sender: NodeID
        /// Whether to keep the delta's patches, so that it can be forwarded compactly.
        var keepsPatches = false
        /// Whether a patch applies only to its exact base row; false only in mutation tests.
        var isStrict = true
        /// Whether this node made the delta; if so, even a full table accepts it.
        var isOwn = false
    }

    /// Merges a delta's content into this record; returns whether the record changed.
    mutating func join(_ delta: TaskDelta) -> Bool {
        var taken = Taken()
        content.join(delta, &taken)
        return taken.hasGrown
    }
}

extension TaskRecord.Content {
    /// Checks whether a delta can be merged.
    @inline(__always)
    func fit(of delta: TaskDelta, isStrict: Bool) -> TaskRecord.Fit {
        guard !delta.unplaced.isEmpty else { return .open }
        // Check for a repeated delta first, since its first merge replaced the rows that its
        // patches apply to.
        if delta.dots.isSubset(of: dots) { return .repeated }
        for index in delta.unplaced.indices
        where !delta.unplaced[index].isNew
            && delta.unplaced[index].base(in: rows, isStrict: isStrict) == nil
        {
            return .baseless
        }
        return .open
    }

    /// Merges a delta into this record, and records the delta's dots.
    ///
    /// If the record changes, its revision becomes `revision`. A delta that will be forwarded gains
    /// the full attempt rows that its patches produce. The result is written to `taken`, which must
    /// be empty, because returning it would cost a copy.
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

    /// Applies the delta's patches to their base rows, and merges the results.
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
            applyUpdates()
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

    /// Merges all fields of a delta except its patches.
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
        if let theirs = delta.boxedUpdates, join(theirs.content) {
            (taken.isUpdated, isRestNew) = (true, true)
        }
        var isRowNew = false
        for row in delta.rows where rows.join(HeldRow(row)) { isRowNew = true }
        guard isRestNew || isRowNew else { return }
        taken.hasGrown = true
        updatePrints(isRestNew: isRestNew)
        applyUpdates()
    }

    /// Merges the write-once submission.
    ///
    /// If two submissions conflict, keeps the one that sorts first, and the birth dots of both.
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

    private mutating func join(_ theirs: TaskUpdates) -> Bool {
        var joined = updates?.content ?? TaskUpdates()
        guard joined.join(theirs) else { return false }
        updates = Box(joined)
        return true
    }

    /// Merges a task's close; if two closes ever conflict, the one with the smaller encoding wins.
    private mutating func join(close theirs: Box<TaskRecord.Close>) -> Bool {
        if let close {
            guard close != theirs,
                theirs.content.encoded.lexicographicallyPrecedes(close.content.encoded)
            else { return false }
        }
        close = theirs
        return true
    }

    /// Adds a birth dot; only the `birthsMax` smallest are kept.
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

    /// Updates the fingerprint; it is a sum of hashes, so only changed parts are rehashed.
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
        rest.boxedUpdates = updates
        return Fingerprint.of(rest.contentBytes)
    }
}

extension TaskRecord.Submission {
    /// Orders conflicting submissions by their schedule's start time, then by their encoding.
    ///
    /// The earlier start wins, since a client may already have been told that runs begin then.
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
