import Model

/// Routes what makes this node a better or a worse place for a task than others.
extension Node {
    mutating func systemFilesChecked(
        _ missing: [String], at now: Instant, emit: (NodeEffect) -> Void
    ) {
        let (tasks, next) = scheduler.systemFiles.checked(missing: missing)
        perform(next, at: now, emit: emit)
        guard lifecycle.phase != .starting, lifecycle.phase != .halted else { return }
        for task in tasks { reconsider(task, at: now, emit: emit) }
    }

    var localInputs: LocalInputs { LocalInputs(images: images.complete, trees: trees.stored) }

    /// Puts off new candidates with this spec, which have waited since `start`, if their data is elsewhere.
    func yieldToData(of spec: TaskSpec, _ tasks: [TaskID], since start: Instant, at now: Instant)
        -> [Action]
    {
        // Before the inventory, every tree looks missing.
        guard spec.files != nil || spec.entries != nil || spec.rootfs.imageName != nil,
            trees.hasInventory, !configuration.mutation.isOn(.ignoresMissingData)
        else { return [] }
        let data = DataDelay(
            for: spec, parentOutputs: ParentOutputs.ofSingleTasks(for: spec, table),
            trees: trees.stored, imageBytes: images.missingBytes(of: spec.rootfs))
        let end = start + data.length(atMost: configuration.policy.dataDelayMax)
        guard end > now, Eligibility.anyPeerMayRun(spec, membership) else { return [] }
        return tasks.map { .scheduler(.yielded($0, until: end)) }
    }
}
