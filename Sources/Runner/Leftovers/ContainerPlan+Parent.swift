import Model

/// Keeps a container alive for background processes that outlive its program
/// (`Docs/Internals/Decisions/0090`).
extension ContainerPlan {
    /// Whether the program needs `magpie-chunk` as a parent.
    ///
    /// A chunk's members already have one. On a terminal the program must be the session leader,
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
        // Add a PID for the parent only to user-set limits: a raised default would look user-set.
        if spec.asksForLimits { plan.allowOwnProcess() }
        if !ownFiles.contains(where: { $0.target == Self.chunkProgramTarget }) {
            plan.mountOwn(program, at: Self.chunkProgramTarget)
        }
        return plan
    }
}
