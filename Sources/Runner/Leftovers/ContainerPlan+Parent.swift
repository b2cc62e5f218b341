import Model

/// Keeps a container alive for background processes that outlive its program
/// (`Docs/Internals/Decisions/0090`).
extension ContainerPlan {
    /// Whether the program needs `magpie-chunk` as its parent process.
    ///
    /// Array members already run under it. On a terminal the program must be the session leader,
    /// and its exit sends SIGHUP to the other processes.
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
        // Raise the process limit for `magpie-chunk` only if the user set limits: a raised default
        // would be mistaken for the user's choice.
        if spec.asksForLimits { plan.allowOwnProcess() }
        if !ownFiles.contains(where: { $0.target == Self.chunkProgramTarget }) {
            plan.mountOwn(program, at: Self.chunkProgramTarget)
        }
        return plan
    }
}
