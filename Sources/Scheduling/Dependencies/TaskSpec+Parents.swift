import Content
import Messaging
import Model
import Table

extension TaskSpec {
    /// Checks a new task's dependencies, and records its parents' submission dots.
    ///
    /// Parents must already exist, which rules out cycles. If the task was submitted before, the
    /// dots come from its earlier spec, `known`, since the parents may have been collected.
    func resolvingParents(
        as task: TaskID, known: TaskSpec?, _ table: TaskTable
    ) throws(Refusal) -> TaskSpec {
        guard dependencies.count <= Dependency.countMax else {
            throw Refusal(
                .invalid,
                "the task has more than \(Dependency.countMax) dependencies; submit the parents as "
                    + "an array, and depend on that")
        }
        var spec = self
        for (index, dependency) in dependencies.enumerated() {
            if let known {
                spec.dependencies[index].birth = known.dependencies.dropFirst(index).first?.birth
            } else {
                let parent = try dependency.checkedParent(of: task, table)
                if dependency.condition == .member { try checkMembersMatch(parent) }
                spec.dependencies[index].birth = parent.birth
            }
            if dependency.upload != nil, spec.files == nil { spec.files = TaskFiles(inputs: nil) }
        }
        return spec
    }

    /// Throws unless this task and its parent are arrays with `--chunk 1`.
    ///
    /// Dependencies between array members require one member per chunk, since a chunk starts as a
    /// whole.
    private func checkMembersMatch(_ parent: TaskRecord) throws(Refusal) {
        guard array?.chunkSize != 1 || parent.spec.array?.chunkSize != 1 else { return }
        throw Refusal(
            .invalid,
            "can't match members with those of task \(parent.id): both tasks must be arrays with "
                + "--chunk 1; use --after to wait for all of it")
    }
}

extension Dependency {
    fileprivate func checkedParent(
        of task: TaskID, _ table: TaskTable
    ) throws(Refusal) -> TaskRecord {
        guard parent != task else {
            throw Refusal(.invalid, "task \(task) can't depend on itself; name an earlier task")
        }
        guard let record = table.record(parent) else {
            throw Refusal(
                .notFound,
                "can't depend on task \(parent): this node does not know it; check the ID with "
                    + "`client list`, or submit to the node that accepted that task")
        }
        if let array = record.spec.owningArray {
            throw Refusal(
                .invalid,
                "can't depend on task \(parent): it is part of array \(array); depend on the array")
        }
        guard !record.isSchedule else {
            throw Refusal(
                .invalid, "can't depend on \(parent): it is a schedule; depend on one of its runs")
        }
        guard let upload else { return record }
        let refused = "can't upload from task \(parent)"
        guard condition != .start else {
            throw Refusal(.invalid, "\(refused) before it has ended; use another condition")
        }
        guard condition != .member else {
            throw Refusal(.invalid, "\(refused) member by member; use the condition success or any")
        }
        guard record.spec.files != nil else {
            throw Refusal(
                .invalid,
                "\(refused): it has no \(TaskFiles.directory) folder, and so leaves no files; "
                    + "submit it with --here, --upload or --download")
        }
        guard upload.utf8.count <= TaskFiles.pathSizeBytesMax else {
            throw Refusal(
                .invalid,
                "\(refused): the path is longer than \(TaskFiles.pathSizeBytesMax) bytes; name a "
                    + "folder above it")
        }
        return record
    }
}
