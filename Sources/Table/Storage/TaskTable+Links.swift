import CRDT
import Model

/// Maintains the links between records: from arrays to their parts, from schedules to their runs,
/// and from parents to dependents.
extension TaskTable {
    /// Indexes a record that is new, newly closed, or has a replaced submission.
    mutating func link(_ record: TaskRecord, at now: Instant) {
        let submission = record.content.submission
        if submission.content.spec.array != nil {
            // Also index the array under the special dot that marks the whole array as collected.
            // The array is then dropped even if a peer reports only that dot.
            birthIndex.set(record.id, for: PartNames(array: record.id).collectionMark.dot)
            dependents.insert(record.id, continuing: submission.content.spec.retried)
        }
        schedules.update(record)
        releaseContinuedRun(beside: record.id, submission.content.spec, at: now)
        lookup.insert(record.id, submission.content.spec)
        // A chunk is not indexed as a dependent, since its array has the same parents and outlives
        // it.
        if !record.kind.isFolded, record.content.close == nil {
            dependents.insert(record.id, dependingOn: submission.content.spec.dependencies)
        } else {
            releaseParents(of: record.id, submission.content.spec.dependencies, at: now)
        }
        refreshParts(after: record, at: now)
    }

    /// Updates `PartIndex` after a change to an array, chunk or result page; a change to an
    /// attempt's row needs no update.
    mutating func refreshParts(after record: TaskRecord, at now: Instant) {
        guard record.spec.arrayRole != nil else { return }
        let id = record.spec.owningArray ?? record.id
        parts.update(record)
        guard let array = tasks[id] else { return parts.awaitArray(id, from: now) }
        closed.charge(parts.kept(by: id), to: array)
        // Queue the array to be checked for newly folded chunks. Skip that in the common case: this
        // record is a chunk that the array's summary does not list yet.
        if record.spec.chunk.map({ array.summary[$0.number] != nil }) ?? true { parts.check(id) }
    }

    /// Removes a record from the indexes that relate tasks to their parents, arrays and schedules.
    ///
    /// Called after the record was dropped or its submission was replaced.
    mutating func unlink(_ id: TaskID, _ spec: TaskSpec, at now: Instant) {
        if spec.array != nil { birthIndex.remove(PartNames(array: id).collectionMark.dot) }
        schedules.remove(id, spec)
        releaseContinuedRun(beside: id, spec, at: now)
        lookup.remove(id, spec)
        releaseParents(of: id, spec.dependencies, at: now)
        for array in dependents.remove(id, continuing: spec.retried) {
            closed.postpone(array, until: now)
        }
        guard let owner = spec.owningArray else { return }
        parts.remove(spec)
        if let array = tasks[owner] { closed.charge(parts.kept(by: owner), to: array) }
    }

    private mutating func releaseParents(
        of id: TaskID, _ dependencies: [Dependency], at now: Instant
    ) {
        for parent in dependents.remove(id, dependingOn: dependencies) {
            closed.postpone(parent, until: now)
        }
    }
}
