import Model

/// How a container stays open for the processes that its program leaves behind
/// (`Docs/Internals/Decisions/0090`).
extension ContainerPlan {
    /// Whether its program needs `magpie-chunk` as a parent.
    ///
    /// The members of a chunk have one. At a terminal the program must lead the session, and its end
    /// hangs up on the others.
    var needsParent: Bool {
        spec.options.terminal == nil && spec.chunk?.hasSeveralMembers != true
            && Rank(spec)?.isIdle != true
    }

    /// Whether `magpie-chunk` may write `LeftoverNotes`.
    var hasNotes: Bool { ownFiles.contains { $0.target == LeftoverNotes.target } }

    /// The container in which `magpie-chunk`, which is at this path of the host, starts the program.
    func underParent(_ program: String) -> ContainerPlan {
        var plan = self
        let grace = max(spec.grace.nanoseconds / 1_000_000, 0)
        plan.spec.command = [Self.chunkProgramTarget, "--parent", "\(grace)"] + spec.command
        // A task of an older release would count as asking for limits if they were not the defaults.
        if spec.asksForLimits { plan.allowOwnProcess() }
        if !ownFiles.contains(where: { $0.target == Self.chunkProgramTarget }) {
            plan.mountOwn(program, at: Self.chunkProgramTarget)
        }
        return plan
    }
}
