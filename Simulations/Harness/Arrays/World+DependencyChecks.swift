import Cluster
import Model

/// Invariants of dependencies, checked against containers and the lock's closes.
extension World {
    /// Checks that a task starts only after its parents have closed as its dependencies require.
    func checkParents(of id: ContainerID, on machine: Machine) {
        guard arrays.share > 0, let job = job(owning: id.task) else { return }
        for dependency in job.spec.dependencies where dependency.condition != .start {
            let end = arrayChecker.close(of: dependency.parent)?.kind
            guard let end, World.isMet(dependency.condition, by: end) else {
                return checker.fail(
                    "\(id) started on \(machine.name), but its parent \(dependency.parent) "
                        + (end.map { "is \($0)" } ?? "has no committed close"), at: now)
            }
            switch dependency.condition {
            case .success: count(.startedAfterSuccess)
            case .any: count(.startedAfterAny)
            case .failure: count(.startedAfterFailure)
            case .start, .member: break
            }
            if arrayChecker.ledgers[dependency.parent] != nil { count(.startedAfterArray) }
            if job.spec.array != nil { count(.dependentChunkStarted) }
        }
    }

    /// Checks that a container imports exactly the outputs that the lock recorded for its task's
    /// parents.
    func checkImports(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard arrays.share > 0, let job = job(owning: id.task) else { return }
        let expected = imports(of: job)
        let given = spec.files?.imports.filter { !$0.parts.isEmpty } ?? []
        guard given.map(\.treesOnly) == expected, (spec.files != nil) == job.hasFiles else {
            return checker.fail(
                "\(machine.name) created \(id) with other files than its parents' outputs", at: now)
        }
        for imported in expected {
            if arrayChecker.close(of: imported.parent)?.kind != .complete {
                counts.sequences[.failedArrayImported, default: 0] += 1
            }
            if imported.parts.count > 1 { count(.arrayOutputsImported) }
            if arrayChecker.ledgers[imported.parent] == nil { count(.taskOutputsImported) }
            if sources(of: imported.parent).count > 1 { count(.retryOutputsImported) }
        }
    }

    /// The parents' outputs that a job imports; parents without outputs are skipped.
    func imports(of job: Job) -> [ImportedFiles] {
        job.spec.dependencies.compactMap { dependency in
            guard let path = dependency.upload else { return nil }
            let parts = outputs(for: dependency).compactMap { outputs in
                outputs.files.map { OutputPart(tree: $0.digest, marks: outputs.marks?.digest) }
            }
            return parts.isEmpty
                ? nil : ImportedFiles(parent: dependency.parent, parts: parts, path: path)
        }
    }

    /// Whether some outputs that a job imports from its parents were never stored, or are gone.
    ///
    /// They can be gone if the parent is a retry of an array: a node that does not know of the
    /// retry yet may collect the original array.
    func hasParentWithoutOutputs(_ job: Job) -> Bool {
        job.spec.dependencies.filter { $0.upload != nil }.contains { dependency in
            outputs(for: dependency).contains { $0.failure != nil }
                || sources(of: dependency.parent).dropLast().contains(where: arrayChecker.isDropped)
        }
    }

    /// A parent's outputs, including those of its chunks or ranks, in order.
    private func outputs(for dependency: Dependency) -> [AttemptOutputs] {
        let closes = sources(of: dependency.parent).flatMap { source -> [TaskOutcome] in
            guard let ledger = arrayChecker.ledgers[source] else {
                return [arrayChecker.close(of: source)].compactMap { $0 }
            }
            return dependency.condition == .success
                ? ledger.closesWithCompleteMembers
                : ledger.closes.sorted { $0.key < $1.key }.map(\.value)
        }
        return closes.map(\.storedOutputs) + (ranks.outputs[dependency.parent] ?? [])
    }

    // MARK: Ends

    /// Whether a job's outcome correctly blames a parent: the parent that it cites did not meet the
    /// dependency's condition, or was collected.
    func isEndedByParents(_ job: Job, _ outcome: TaskOutcome) -> Bool {
        let named = job.spec.dependencies.filter { outcome.reason.message.contains("\($0.parent)") }
        switch outcome.kind {
        case .canceled where named.contains(where: isUnmet): count(.dependentCanceled)
        case .failed where named.contains { arrayChecker.isDropped($0.parent) }:
            count(.dependentOrphaned)
        default: return false
        }
        return true
    }

    /// A parent that can never meet the job's dependency, because of how that parent or one of its
    /// ancestors ended.
    func unmetParent(of job: Job) -> TaskID? { job.spec.dependencies.first(where: isUnmet)?.parent }

    /// Whether some node has collected one of the job's parents.
    func hasCollectedParent(_ job: Job) -> Bool {
        job.spec.dependencies.contains { arrayChecker.isDropped($0.parent) }
    }

    private func isUnmet(_ dependency: Dependency) -> Bool {
        if let end = arrayChecker.close(of: dependency.parent)?.kind {
            return !World.isMet(dependency.condition, by: end)
        }
        // The parent is still open, but cannot succeed if one of its own dependencies has failed.
        return dependency.condition == .success
            && job(of: dependency.parent).flatMap(unmetParent) != nil
    }

    /// Reimplements the core's dependency rule, so that a mistake in the core is detected.
    private static func isMet(_ condition: Dependency.Condition, by end: TaskOutcome.Kind) -> Bool {
        switch (condition, end) {
        case (.any, _), (.start, _), (.member, _), (.success, .complete), (.failure, .failed),
            (.failure, .lost):
            true
        default: false
        }
    }

    // MARK: Collection

    /// The dependents of `parent` in a node's table that the lock has not yet closed.
    func openDependents(of parent: TaskID, on machine: Machine) -> [Job] {
        clients.jobs.filter { job in
            job.spec.dependencies.contains { $0.parent == parent }
                && machine.node?.task(job.id) != nil && arrayChecker.close(of: job.id) == nil
        }
    }

    /// Checks that the first node to collect a task knows of no unfinished task that depends on
    /// that task.
    func checkDependents(ofDropped task: TaskID, by machine: Machine) {
        guard arrays.share > 0, arrayChecker.close(of: task) != nil,
            arrayChecker.isFirstDrop(of: task)
        else { return }
        checkRetries(ofDropped: task, by: machine)
        guard let dependent = openDependents(of: task, on: machine).first else { return }
        checker.fail(
            "\(machine.name) collected task \(task), which task \(dependent.id) depends on", at: now
        )
    }

    /// Whether a task may stay unfinished, because a parent was collected or may stay unfinished.
    func isExcusedByParent(_ job: Job) -> Bool {
        guard !job.spec.dependencies.isEmpty else { return false }
        let nodes = machines.filter { !absentees.contains($0.index) }.compactMap(\.node)
        // Nodes refuse a new task whose parent they have collected.
        if !job.isAcknowledged, hasCollectedParent(job),
            nodes.allSatisfy({ $0.task(job.id) == nil })
        {
            return true
        }
        return job.spec.dependencies.contains { dependency in
            self.job(of: dependency.parent).map(isExcused) == true
                && !nodes.contains { $0.hasEnded(dependency.parent) }
        }
    }
}

extension ImportedFiles {
    /// A copy of the import in which each part has only `tree` and `marks`.
    fileprivate var treesOnly: ImportedFiles {
        let parts = parts.map { OutputPart(tree: $0.tree, marks: $0.marks) }
        return ImportedFiles(parent: parent, parts: parts, path: path)
    }
}
