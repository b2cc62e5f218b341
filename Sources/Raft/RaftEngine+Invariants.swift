import Model

/// Constant-time checks that must hold after every event.
///
/// They never compare log terms with the current term, or this log with a peer's, since a
/// rolled-back disk or a faulty peer could fail such checks.
extension RaftEngine {
    /// The state from before an event, which the invariant checks compare against.
    typealias Marks = (hardState: RaftHardState, commitIndex: UInt64, lastIndex: UInt64, role: Role)

    var marks: Marks { (hardState, commitIndex, lastIndex, role) }

    func checkInvariants(since before: Marks) {
        func check(_ holds: Bool, _ rule: StaticString) {
            invariant(
                holds,
                "\(rule): Raft member \(id) went from \(before) to \(marks), with snapshot "
                    + "\(log.snapshot.index), applied \(appliedIndex), members at \(membersIndex)")
        }
        let mutation = configuration.mutation
        let isSameTerm = term == before.hardState.term
        check(term >= before.hardState.term, "the term never falls")
        check(commitIndex >= before.commitIndex, "the commit index never falls")
        check(
            log.snapshot.index <= appliedIndex && appliedIndex <= commitIndex
                && commitIndex <= lastIndex, "snapshot <= applied <= commit <= last")
        check(
            membersIndex <= lastIndex || mutation.isOn(.keepsLostMembers),
            "the members in force are in the log")
        if !mutation.isOn(.votesTwice) {
            let vote = isSameTerm ? before.hardState.vote : nil
            check(vote == nil || vote == hardState.vote, "a vote stands for its term")
            check(
                role != .candidate && role != .leader || hardState.vote == id,
                "a candidate or leader has voted for itself")
        }
        check(
            (role == .leader) == (leading != nil) && (role == .leader) == (leader == id),
            "only a leader has a leader's state")
        guard role == .leader else { return }
        check(log.lastTerm == term, "a leader's log ends in its own term")
        check(
            before.role != .leader || !isSameTerm || lastIndex >= before.lastIndex,
            "a leader only appends")
    }
}
