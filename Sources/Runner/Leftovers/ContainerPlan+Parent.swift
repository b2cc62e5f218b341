import Model

/// Keeps a container alive for background processes that outlive its program
/// (`Docs/Internals/Decisions/0090`).
extension ContainerPlan {
    /// Whether `magpie-chunk` must be added as the parent process of the task's program.
    ///
    /// A chunk of several array members already has that parent. A program on a terminal must be
    /// the session leader itself, and its exit sends SIGHUP to the other processes.
    var needsParent: Bool {
        spec.options.terminal == nil && spec.chunk?.hasSeveralMembers != true
            && Rank(spec)?.isIdle != true
    }

    /// Whether `magpie-chunk` may write `LeftoverNotes`.
    var hasNotes: Bool { ownFiles.contains { $0.target == LeftoverNotes.target } }

    /// The plan in which `magpie-chunk`, at host path `program`, starts the task's program.
    func underParent(_ program: String) -> ContainerPlan {
        var plan = self
        let grace = max(spec.grace.nanoseconds / 1_000_000, 0)
        plan.spec.command = [Self.chunkProgramTarget, "--parent", "\(grace)"] + spec.command
        // Add one to the process limit for `magpie-chunk`, but only if the user set limits: a
        // changed default would look like a limit that the user set.
        if spec.asksForLimits { plan.allowOwnProcess() }
        if !ownFiles.contains(where: { $0.target == Self.chunkProgramTarget }) {
            plan.mountOwn(program, at: Self.chunkProgramTarget)
        }
        return plan
    }
}
