import CRDT
package import Model

/// What another replica says, joined into this one, and what is found on disk at the start.
extension TableReplica {
    /// What became of a delta.
    enum Joined: Hashable {
        /// The table has grown.
        case grown
        /// The table knows one more mutation of what it has.
        case named
        /// It says nothing new.
        case known
        /// It can't be placed: the task is not known here, or there is no room for one more.
        case refused
        /// It builds upon what is not here.
        case unplaced

        /// Whether there is anything to write down.
        var isNews: Bool { self == .grown || self == .named }
    }

    /// Joins a delta, own or another's.
    ///
    /// The dots of a delta are taken in with it, or not at all: a delta that can't be placed
    /// leaves no trace, and comes again by anti-entropy. What a first look has found is believed as
    /// far as it still holds; a repetition stays one.
    mutating func join(
        _ delta: inout TaskDelta, from source: TaskRecord.Source, at now: Instant,
        seen sight: Sight? = nil
    ) -> Joined {
        var taken = TaskRecord.Taken()
        let joined = joinRecord(&delta, from: source, seen: sight, &taken)
        if joined.isNews { noteChange(taken, of: delta.id, at: now) }
        return joined
    }

    /// Joins a delta into its record, and keeps up what is indexed by dots and births.
    @inline(__always)
    private mutating func joinRecord(
        _ delta: inout TaskDelta, from source: TaskRecord.Source, seen sight: Sight?,
        _ taken: inout TaskRecord.Taken
    ) -> Joined {
        if let sight, sight.fit == .repeated { return .known }
        if let submission = delta.boxedSubmission?.content,
            !PartNames.fits(submission, delta.id) || !RunNames.fits(submission, delta.id)
        {
            return .refused
        }
        let next = revision + 1
        let found =
            sight.map { tasks.position(of: delta.id, before: $0.place) }
            ?? tasks.position(of: delta.id)
        if let position = found {
            if configuration.mutation.isOn(.replacesByOlder), let theirs = delta.boxedSubmission {
                tasks.set(TaskRecord(id: delta.id, submission: theirs), for: delta.id)
            }
            tasks.modify(position) {
                let fit = sight?.revision == $0.content.revision ? sight?.fit : nil
                $0.content.take(&delta, from: source, revision: next, fit: fit, &taken)
            }
        } else {
            guard let submission = delta.boxedSubmission, source.isOwn || tasks.count < heldMax
            else {
                return delta.unplaced.isEmpty ? .refused : .unplaced
            }
            var record = TaskRecord(id: delta.id, submission: submission)
            record.content.take(&delta, from: source, revision: next, &taken)
            guard !taken.isUnplaced else { return .unplaced }
            taken.hasGrown = true
            taken.isRecordNew = true
            taken.newBirths = record.births
            taken.oldBirths = []
            record.content.revision = next
            tasks.set(record, for: delta.id)
        }
        guard taken.isNews else { return taken.isUnplaced ? .unplaced : .known }
        revision = next
        note(taken, of: delta.id)
        return taken.hasGrown ? .grown : .named
    }

    /// Others' tasks are still taken in when this node has stopped to take submissions: what its
    /// peers have accepted meanwhile must find room.
    var heldMax: Int { configuration.tasksMax + configuration.tasksMax / 4 }

    private mutating func note(_ taken: TaskRecord.Taken, of id: TaskID) {
        for number in taken.newDots.indices {
            index.set(id, for: taken.newDots[number])
            // On a disk that does not answer, dots gather: what is not claimed comes again.
            guard writes.next.dots.intervalCount < configuration.intervalsMax else { continue }
            writes.next.dots.insert(taken.newDots[number])
        }
        for dot in taken.oldDots { forget(dot, of: id) }
        for birth in taken.newBirths { birthIndex.set(id, for: birth.dot) }
        for birth in taken.oldBirths where birthIndex[birth.dot] == id {
            birthIndex.remove(birth.dot)
        }
    }

    /// Keeps up the next write, the history and the links after a record has changed.
    private mutating func noteChange(_ taken: TaskRecord.Taken, of id: TaskID, at now: Instant) {
        // What has changed since the last write is already named in the next one.
        if taken.revisionBefore <= writes.gatheredFrom { writes.next.changed.append(id) }
        if taken.hasGrown { writes.grown.append(id) }
        let isLinkNew = taken.isRecordNew || taken.isCloseNew || taken.replacedSubmission != nil
        let isIndexed = isLinkNew || taken.hasFolded || taken.replacedCloseTime != nil
        // Two nodes may make the same fold: the second one brings only a dot.
        guard isIndexed || !taken.hasGrown && !parts.isEmpty, let position = tasks.position(of: id)
        else { return }
        if taken.isCloseNew {
            let minutes = runningTime.minutes(at: now)
            tasks.modify(position) { $0.content.endSeenMinutes = minutes }
        }
        let record = tasks[position]
        if record.takesResults {
            for dot in taken.newDots { foldRevisions.insert(dot, at: revision) }
        }
        guard isIndexed else { return }
        if let old = taken.replacedSubmission, !taken.isRecordNew {
            unlink(id, old.content.spec, at: now)
        }
        updateHistory(of: record, after: taken, at: now)
        if isLinkNew { link(record, at: now) } else { refreshParts(after: record, at: now) }
    }

    /// History has the ended tasks and arrays; parts go by rules of their own.
    private mutating func updateHistory(
        of record: TaskRecord, after taken: TaskRecord.Taken, at now: Instant
    ) {
        guard record.content.close != nil else { return }
        if let time = taken.replacedCloseTime { closed.rerank(record, from: time) }
        // The two differ only if somebody has submitted a task under the ID of a part.
        let wasPart = taken.replacedSubmission.map { $0.content.spec.owningArray != nil }
        let wasInHistory = !taken.isCloseNew && !(wasPart ?? record.isPart)
        if record.isPart {
            if wasInHistory { closed.remove(record) }
        } else if !wasInHistory {
            closed.add(record, age: .zero, at: now)
            closed.dropStaleTimers(among: tasks)
        }
    }

    /// Forgets which task a mutation belongs to, unless it is another's.
    mutating func forget(_ dot: Dot, of id: TaskID) {
        guard index[dot] == id else { return }
        index.remove(dot)
        foldRevisions.remove(dot)
    }

    /// What became of the deltas of a message.
    struct TakenDeltas {
        /// Whether any of it was news.
        var isAnyNews = false
        /// Whether all of it found a place.
        var isComplete = true
        /// The tasks of which this node lacks what a delta builds upon.
        var unplaced: [TaskID] = []
        /// How many deltas were news.
        var newsCount = 0
    }

    /// Takes in what a peer sent; news are passed on to somebody by chance, when `hops` says how far.
    mutating func take(
        _ deltas: consuming TableDeltas, from sender: NodeID, hops: UInt8?, at now: Instant,
        emit: (TableEffect) -> Void
    ) -> TakenDeltas {
        var taken = TakenDeltas(isComplete: deltas.unreadableCount == 0)
        let source = TaskRecord.Source(
            sender: sender, keepsPatches: hops != nil,
            isStrict: !configuration.mutation.isOn(.mergesWithGaps))
        // They are changed in their places: nobody else has this message any more.
        let count = deltas.readable.count
        for first in stride(from: 0, to: count, by: TableReplica.soughtTogetherMax) {
            let group = first..<min(first + TableReplica.soughtTogetherMax, count)
            let sights = sights(of: deltas.readable[group], isStrict: source.isStrict)
            for index in group {
                take(
                    &deltas.readable[index], sight: sights[index - first], from: source,
                    hops: hops, at: now, &taken, emit: emit)
            }
        }
        taken.isComplete = taken.isComplete && taken.unplaced.isEmpty
        return taken
    }

    /// What a first look at a delta finds, before it or its neighbours are joined.
    struct Sight {
        /// Where its task is.
        var place: Tasks.Position
        /// How it fits the record of this revision.
        var fit: TaskRecord.Fit
        var revision: UInt64
    }

    /// So many deltas are looked at before the first of them is joined.
    static let soughtTogetherMax = 128
    /// Fewer are not worth a first look.
    static let soughtTogetherMin = 8

    /// Looks up the tasks of some deltas; `nil` for those that are not here.
    ///
    /// Tasks that change together are anywhere in memory. Each by itself would wait for it several
    /// times; looked at together, one step of all after the other, they wait at the same time.
    private mutating func sights(of deltas: ArraySlice<TaskDelta>, isStrict: Bool) -> [Sight?] {
        guard deltas.count >= TableReplica.soughtTogetherMin else { return deltas.map { _ in nil } }
        let places = tasks.positions(of: deltas.map(\.id), guesses: &guesses) {
            // Above the last 62 bits, which are drawn at random, are two that never change.
            $0.value.low << 2
        }
        let revisions = places.map { $0.map { tasks[$0].revision } }
        return places.indices.map { index in
            guard let place = places[index], let revision = revisions[index] else { return nil }
            let fit = tasks[place].content.fit(
                of: deltas[deltas.startIndex + index], isStrict: isStrict)
            return Sight(place: place, fit: fit, revision: revision)
        }
    }

    private mutating func take(
        _ delta: inout TaskDelta, sight: Sight?, from source: TaskRecord.Source, hops: UInt8?,
        at now: Instant, _ taken: inout TakenDeltas, emit: (TableEffect) -> Void
    ) {
        for index in delta.dots.indices {
            let dot = delta.dots[index]
            heed(dot.sequence, of: dot.origin, isBirth: false, at: now, emit: emit)
        }
        if delta.boxedSubmission != nil || !delta.births.isEmpty {
            let births = delta.allBirths
            for birth in births {
                heed(birth.sequence, of: birth.origin.value, isBirth: true, at: now, emit: emit)
            }
            if births.contains(where: isCollected) || collectedTasks.contains(delta.id)
                || delta.isArray && isCollected(array: delta.id)
            {
                discard(delta, births: births, at: now, emit: emit)
                taken.isAnyNews = true
                return
            }
        }
        let joined = join(&delta, from: source, at: now, seen: sight)
        switch joined {
        case .grown, .named:
            taken.isAnyNews = true
            taken.newsCount += 1
            if joined == .grown, let hops { outbox.add(delta, hops: hops) }
        case .known: break
        case .unplaced: taken.unplaced.append(delta.id)
        case .refused:
            taken.isComplete = false
            if delta.boxedSubmission == nil { taken.unplaced.append(delta.id) }
        }
    }

    /// A task that was collected comes once more: nothing of it is taken in, and what this node has
    /// of it under another birth goes too.
    private mutating func discard(
        _ delta: TaskDelta, births: [BirthDot], at now: Instant, emit: (TableEffect) -> Void
    ) {
        if writes.next.dots.intervalCount < configuration.intervalsMax {
            writes.void(delta.dots)
        }
        for birth in births { collect(birth) }
        if delta.isArray { dropParts(of: delta.id, at: now, emit: emit) }
        if let record = tasks[delta.id] { drop([record], at: now, emit: emit) }
    }

    /// Joins what a message carries, for benchmarks: nothing is told or written until they `settle`.
    ///
    /// - Returns: How many deltas were news.
    package mutating func merge(
        _ deltas: consuming DecodedDeltas, from sender: NodeID, at now: Instant
    ) -> Int {
        take(deltas.deltas, from: sender, hops: nil, at: now) { _ in }.newsCount
    }

    /// Takes all that was merged for written and told.
    package mutating func settle() {
        context.join(writes.next.dots)
        writes.next = TableWrites.Batch()
        writes.grown = []
        writes.gatheredFrom = revision
        durableRevision = revision
    }

    // MARK: Start

    mutating func restore(_ image: DurableImage, at now: Instant) {
        runningTime.restore(image)
        for row in image[.context] {
            do {
                let (set, dots) = try TableRow.read(row)
                if set == .context { context.join(dots) } else { collected.join(dots) }
            } catch {
                damagedRows += 1
            }
        }
        var readable = DotSet()
        for row in image[.task] {
            guard var row = try? TaskRow(decoding: row.value), row.delta.boxedSubmission != nil
            else {
                damagedRows += 1
                continue
            }
            var taken = TaskRecord.Taken()
            let source = TaskRecord.Source(sender: node, isOwn: true)
            _ = joinRecord(&row.delta, from: source, seen: nil, &taken)
            for dot in row.delta.dots { readable.insert(dot) }
            guard row.delta.boxedClose != nil, let position = tasks.position(of: row.delta.id)
            else { continue }
            tasks.modify(position) { $0.content.endSeenMinutes = row.endSeenMinutes }
            runningTime.resume(from: row.endSeenMinutes)
        }
        if damagedRows > 0 {
            // With a record missing, the context would claim what is not there.
            context = readable
        } else {
            // A row holds the effects of all its dots, whatever became of the context's own row.
            context.join(readable)
        }
        for id in tasks.keys { countState(of: id) }
        // Only now it is known how much of their retention has passed.
        let records = tasks.values
        for record in records where record.content.close != nil && !record.isPart {
            closed.add(record, age: runningTime.ran(since: record.endSeenMinutes), at: now)
        }
        for record in records {
            link(record, at: now)
            let isArray = record.content.submission.content.spec.array != nil
            if record.births.contains(where: isCollected)
                || isArray && isCollected(array: record.id)
            {
                collectedAtStart.append(record.id)
            }
        }
        noteFolds()
        // All of it is on disk.
        writes = TableWrites()
        writes.gatheredFrom = revision
        durableRevision = revision
    }
}

extension TaskDelta {
    /// Whether it has the submission of an array.
    fileprivate var isArray: Bool { boxedSubmission?.content.spec.array != nil }

    /// The submission's birth and all others.
    var allBirths: [BirthDot] {
        guard let submission = boxedSubmission?.content else { return births }
        return [submission.birth] + births
    }
}

/// The deltas of a message, read and not yet joined, for benchmarks.
package struct DecodedDeltas: Sendable {
    let deltas: TableDeltas
    /// How many there are.
    package var count: Int { deltas.readable.count }

    /// Reads a push or a message of records; empty for others.
    package init(table bytes: [UInt8]) {
        switch try? TableMessage(decoding: bytes) {
        case .push(_, _, let deltas), .records(let deltas, _, _): self.deltas = deltas
        default: deltas = TableDeltas([])
        }
    }
}
