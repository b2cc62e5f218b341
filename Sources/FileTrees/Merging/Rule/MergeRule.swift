import Model

/// The rules that decide what a download does to one local path; nothing else decides that.
///
/// Each case names a rule, and as a mutation makes that rule give a wrong action. Decision 121 lists them.
package enum MergeRule: MutationSwitch {
    case current, notWritten, absent, sibling, superseded, changed, known, other, git, diverged,
        echo, appended, spared

    /// What a task may do to a local file, going by that file's history alone.
    enum Claim {
        case none, beside, replace, replaceWithBackup

        var writes: Bool { self == .replace || self == .replaceWithBackup }
        var backupCause: BackupCause? { self == .replaceWithBackup ? .history : nil }
    }

    /// What happens at one path.
    enum Action: Equatable {
        /// The task's version is dropped.
        case stay
        /// Both versions are equal, and the local file stays untouched.
        case confirm
        /// Both versions are equal, and the local file gets the task's mode and time.
        case adopt
        /// The local file stays, and the task's version goes to `.magpie/replaced`.
        case backUpResult
        /// The local file stays, and the task's version is saved as `NAME.task`.
        case saveBeside(MergeConflict.Reason)
        /// The local file stays, and the task's version is left in the cluster.
        case withhold(Sparing)
        /// The local file gets the lines that the task has appended, unless it has them.
        case addUp
        /// The task's version takes the name, and `undo` can bring a local file back.
        case write
        /// The local file moves to `.magpie/replaced`, and the task's version takes its name.
        case backUpAndWrite(BackupCause)

        var backupCause: BackupCause? {
            if case .backUpAndWrite(let cause) = self { cause } else { nil }
        }
    }

    /// Decides about one file or link of a tree; asks for a costly fact only if it matters.
    ///
    /// - Throws: If the two versions cannot be compared.
    static func action(for facts: some MergeFacts, mutation: MergeRule? = nil)
        throws(FileTreeError) -> Action
    {
        if facts.isEcho, !mutation.isOn(.echo) { return .stay }
        let sparing = mutation.isOn(.spared) ? nil : facts.sparing
        if let sparing, facts.local.origin == .absent { return .withhold(sparing) }
        if facts.followsDatabase { return .saveBeside(.setInUse) }
        let isWritten = facts.work == .written
        let claim = claim(on: facts.local, isWritten: isWritten, mutation: mutation)
        if facts.local.origin == .absent {
            guard claim.writes else { return .stay }
            return !facts.isSetInUse ? .write : isWritten ? .saveBeside(.setInUse) : .stay
        }
        if let clash = facts.kindClash {
            guard isWritten else { return .stay }
            if let sparing { return .withhold(sparing) }
            guard claim.writes, facts.mayChangeKind else { return .saveBeside(clash) }
        }
        if claim == .none, !isWritten { return .stay }
        // Equal versions add up too: each member has appended its own line.
        if isWritten, sparing == nil, facts.isOthersResult, !facts.local.isForced,
            !mutation.isOn(.appended), facts.addsUp
        {
            return .addUp
        }
        if try facts.isEqual(), !(claim.writes && facts.displacesJournals),
            !mutation.isOn(.current)
        {
            return claim.writes && isWritten && sparing != .all ? .adopt : .confirm
        }
        if let sparing { return isWritten ? .withhold(sparing) : .stay }
        return switch claim {
        // The later step may have seen the version of another parent or member instead.
        case .none: .backUpResult
        case .beside where facts.local.origin != .sibling && facts.isAsSent:
            replacement(
                for: facts, facts.local.isProtected ? .replaceWithBackup : .replace, mutation)
        case .beside: .saveBeside(.changedLocally)
        case .replace, .replaceWithBackup: replacement(for: facts, claim, mutation)
        }
    }

    /// Judges a local file by its history; the first rule that applies holds.
    ///
    /// - Parameters:
    ///   - local: What is known of the file.
    ///   - isWritten: Whether the task has written its version, and not merely passed it on.
    ///   - isNamed: Whether the user asked for the file, even if the task did not write it.
    ///   - mutation: The rule that a test has broken.
    /// - Returns: What the task may do to the file.
    static func claim(
        on local: Standing, isWritten: Bool = true, isNamed: Bool = true, mutation: MergeRule?
    ) -> Claim {
        let origin = local.origin
        let isChanged = local.hasChanged && !local.isForced && !origin.isThisTask
        if origin == .laterStep, isChanged { return mutation.isOn(.current) ? .replace : .none }
        if !isWritten, origin == .absent ? !isNamed : isChanged {
            return mutation.isOn(.notWritten) ? .replace : .none
        }
        switch origin {
        case .absent: return mutation.isOn(.absent) ? .none : .replace
        case .sibling: return mutation.isOn(.sibling) ? .replace : .beside
        case .thisAttempt, .ancestor: return mutation.isOn(.superseded) ? .beside : .replace
        case .otherAttempt: return mutation.isOn(.superseded) ? .replace : .replaceWithBackup
        case _ where isChanged: return mutation.isOn(.changed) ? .replace : .beside
        case _ where origin != .user && !local.isProtected && !local.hasChanged:
            return mutation.isOn(.known) ? .replaceWithBackup : .replace
        default: return mutation.isOn(.other) ? .replace : .replaceWithBackup
        }
    }

    /// Decides about a file that differs, and that its history lets the task replace.
    private static func replacement(
        for facts: some MergeFacts, _ claim: Claim, _ mutation: MergeRule?
    ) -> Action {
        let local = facts.local
        func spare(_ reason: MergeConflict.Reason) -> Action {
            facts.work == .input ? .stay : .saveBeside(reason)
        }
        if facts.isSetInUse { return spare(.setInUse) }
        if facts.isEmptyPartial, !local.isForced { return .saveBeside(.emptyPartial) }
        if facts.isUnsentJournal, !facts.bringsRows { return .saveBeside(.unsentJournal) }
        // The program would go on writing to a file that no longer has this name.
        if !local.isForced, !local.origin.isThisTask, facts.isOpenForWriting {
            return spare(.openForWriting)
        }
        if facts.hasChangedGit, !local.origin.isThisTask, !mutation.isOn(.git) {
            return .backUpAndWrite(.git)
        }
        if claim == .replaceWithBackup || facts.isUnsentJournal || facts.hasStaleCompanions {
            return .backUpAndWrite(.history)
        }
        return facts.hasDiverged && !mutation.isOn(.diverged) ? .backUpAndWrite(.diverged) : .write
    }
}
