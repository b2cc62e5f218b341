import Dispatch
package import Model

/// A task's files: unpacked into `/work` before it runs, and stored with its log afterwards.
extension ContainerRunner {
    /// Stores an ended container's log and outputs in the blob store; returns at once.
    ///
    /// The handler is called in every case. Later commands for the container wait for it.
    package func storeOutputs(
        of id: ContainerID, _ files: TaskFiles?,
        _ handler: @escaping @Sendable (AttemptOutputs) -> Void
    ) {
        // A creation may hang, and has no outputs to wait for.
        let own = entry(id).flatMap { $0.isCreated || $0.hasEnded ? $0.queue : nil }
        (own ?? DispatchQueue(label: "magpie.outputs")).async { [self] in
            let paths = ContainerPaths(id, configuration)
            // The log first: it may explain why the files do not fit.
            let log = storeLog(paths)
            var outputs = AttemptOutputs()
            if let files, Files.exists(paths.workPin), wasStarted(paths) {
                outputs = workOutputs.store(id, files)
                outputs.overwritten = overwrittenFiles(among: outputs.files, paths)
                outputs.inputNotice = paths.work.inputNotice
            }
            outputs.log = log
            outputs.isLogUnstored = log == nil && LogReader(directory: paths.log).sizeBytes > 0
            outputs.failedMembers = failedMembers(paths)
            handler(outputs)
        }
    }

    /// Stores files of a container's `/work` as they are at the moment; returns at once.
    ///
    /// With a path: all at or below it. Without: the outputs so far. It also works for a removed
    /// container whose outputs could not be stored.
    package func snapshot(
        of id: ContainerID, _ files: TaskFiles, path: String?,
        _ handler: @escaping @Sendable (Result<FileTree, SnapshotFailure>) -> Void
    ) {
        workOutputs.snapshot(id, files, path: path, handler)
    }

    /// Fills a container's `/work`, and checks its program; on the container's queue.
    ///
    /// - Returns: The final plan; `nil` when the container has ended instead.
    func stageFiles(_ plan: ContainerPlan, _ paths: ContainerPaths) -> ContainerPlan? {
        staging(paths.id) {
            try limitLayer(plan.spec, paths)
            let quotaBytes = quota.isEnforced ? plan.spec.options.diskBytes : nil
            try workInputs.fill(paths.work, for: plan, id: paths.id, quotaBytes: quotaBytes)
            // All chunks get the same inputs, and every node keeps each chunk's result in memory.
            if plan.spec.chunk?.number ?? 0 > 0 { Files.remove(paths.work.inputNoticeFile) }
            // Links among the inputs decide where the mounts below /work end up.
            let plan = try checkedPlan(plan, paths)
            try paths.work.finish(plan)
            return plan
        }
    }

    /// Runs a step that puts files in place for a container; ends the container if it fails.
    func staging(_ id: ContainerID, _ step: () throws -> ContainerPlan) -> ContainerPlan? {
        do {
            return try step()
        } catch WorkInputs.Failure.task(let message) {
            fail(id, ContainerFailure(code: 125, message: message))
        } catch WorkInputs.Failure.declined(let reason) {
            end(id, .declined(reason))
        } catch WorkInputs.Failure.node(let reason) {
            end(id, .vanished(reason))
        } catch let failure as ContainerFailure {
            if failure.code == 125 { failUnlessHindered(id, failure) } else { fail(id, failure) }
        } catch {
            end(id, .vanished("could not create the container: \(error)"))
        }
        return nil
    }

    private func checkedPlan(
        _ plan: ContainerPlan, _ paths: ContainerPaths
    ) throws(ContainerFailure) -> ContainerPlan {
        let plan = try plan.mountingWork(paths.work, for: plan.spec)
        try bundles.checkProgram(plan)
        return plan
    }
}
