import CRDT
package import Model

/// What the table knows about tasks.
extension TaskTable {
    /// All that is known about a task.
    package func record(_ id: TaskID) -> TaskRecord? { tasks[id] }

    /// All records, in order of their IDs.
    package var records: [TaskRecord] { tasks.values }

    /// Whether the task with this birth was collected.
    package func isCollected(_ birth: BirthDot) -> Bool { collected.contains(birth.dot) }

    /// The tasks and arrays among some records in order of their IDs, and the ID of the next record.
    package func records(from first: TaskID?, atMost count: Int) -> (
        records: [TaskRecord], next: TaskID?
    ) {
        var found: [TaskRecord] = []
        var next: TaskID?
        tasks.forEach(from: first ?? TableRange.whole.lower, to: nil) { id, record in
            guard found.count < count else {
                next = id
                return false
            }
            found.append(record)
            return true
        }
        return (found.filter(\.isListed), next)
    }

    /// The tasks that have not ended, in order of their IDs.
    package var openTasks: [TaskID] { ids { $0.content.close == nil && !$0.isResultPage } }

    func ids(where isWanted: (TaskRecord) -> Bool) -> [TaskID] {
        var found: [TaskID] = []
        tasks.forEach(from: TableRange.whole.lower, to: nil) { id, record in
            if isWanted(record) { found.append(id) }
            return true
        }
        return found
    }

    /// Those of some images that tasks need which have not ended.
    ///
    /// Looks at no more records than it takes to find a task for each image.
    package func imagesOfOpenTasks(among images: Set<ImageDigest>) -> Set<ImageDigest> {
        var found: Set<ImageDigest> = []
        guard !images.isEmpty else { return found }
        tasks.forEach(from: TableRange.whole.lower, to: nil) { _, record in
            guard record.content.close == nil,
                let image = record.spec.rootfs.imageDigest,
                images.contains(image)
            else { return true }
            found.insert(image)
            return found.count < images.count
        }
        return found
    }

    /// Whether a task that has not ended keeps waiting for a node that is cut off.
    package var hasTaskThatWaits: Bool {
        !ids { $0.content.close == nil && $0.spec.onPartition != .rerun }.isEmpty
    }

    /// Whether a change that this node has made to the task is not on its disk yet: `storedLocally`
    /// will tell.
    package func isStoring(_ id: TaskID) -> Bool { writes.contains { $0.own.contains(id) } }

    /// Whether the disk has refused a change that this node has made to the task.
    package func isRefused(_ id: TaskID) -> Bool { writes.refused?.own.contains(id) == true }

    /// Others' tasks are still taken in when this node has stopped to take submissions: what its
    /// peers have accepted meanwhile must find room.
    var heldMax: Int { configuration.tasksMax + configuration.tasksMax / 4 }

    /// Whether no more submissions are taken in.
    package var isFull: Bool { tasks.count >= configuration.tasksMax }

    /// How many matches `ids(matching:)` gives at most.
    package static let matchesMax = 8

    /// The tasks whose ID begins or ends with this text, without regard to case; in rising order.
    ///
    /// Schedules and parts of arrays are left out.
    package func ids(matching fragment: String) -> [TaskID] {
        func isTask(_ id: TaskID) -> Bool { tasks[id]?.isListed == true }
        if let id = TaskID(fragment) { return isTask(id) ? [id] : [] }
        guard let pattern = TaskIDPattern(fragment) else { return [] }
        var found: Set<TaskID> = []
        if let range = pattern.beginnings {
            tasks.forEach(from: range.lowerBound, to: nil) { id, record in
                guard id <= range.upperBound, found.count < TaskTable.matchesMax else {
                    return false
                }
                if record.isListed { found.insert(id) }
                return true
            }
        }
        let ends = tasks.keys.lazy.filter { pattern.isEnd(of: $0) && isTask($0) }
        found.formUnion(ends.prefix(TaskTable.matchesMax))
        return Array(found.sorted().prefix(TaskTable.matchesMax))
    }

    /// What replicas tell each other to find out whether they know the same.
    package var digest: TableDigest {
        TableDigest(
            context: writes.context.fingerprint, collected: collected.fingerprint,
            records: tasks.fingerprint)
    }
}
