import Model

/// Known Raft bugs that tests switch on, to check that each is caught.
package enum RaftMutation: String, MutationSwitch {
    // MARK: Elections

    /// Votes without comparing logs (paper §5.4.1).
    case votesWithoutLogCheck
    /// Forgets its vote within a term.
    case votesTwice
    /// Sends its vote before that is on disk.
    case votesBeforeDisk
    /// Leads, as the only voter, before its own vote is on disk.
    case leadsOnUnwrittenVote
    /// Begins a term without asking first whether it could win (thesis §9.6).
    case skipsPreVote
    /// Counts grants of an earlier round of pre-votes.
    case countsStalePreVotes
    /// Supports a candidate although a leader is alive (thesis §4.2.3).
    case disturbsLeaders
    /// Stays leader although no majority answers (thesis §6.2).
    case leadsWithoutQuorum
    /// Stays quiescent despite a `leaderMissed` message.
    case restsThroughDoubts

    // MARK: Replication

    /// Commits an entry of an older term by counting replicas (paper §5.4.2, figure 8).
    case commitsOldTerms
    /// Counts its own entries before they are on disk.
    case countsUnpersisted
    /// Acknowledges entries before they are on disk.
    case answersBeforeDisk
    /// Acknowledges its whole log instead of the part that was compared with the leader's.
    case answersLastIndex
    /// Commits up to the leader's commit index, even entries not matched against its log.
    case commitsUnchecked
    /// Truncates its log after every append, even a stale duplicate.
    case truncatesAlways
    /// Keeps the membership of an overwritten entry (paper §6).
    case keepsLostMembers

    // MARK: Snapshots

    /// Keeps its log after a snapshot that conflicts with it (paper §7).
    case keepsLogBehindSnapshot
    /// Puts the parts of two leaders' snapshots together.
    case mixesSnapshots
    /// Does not restart a snapshot transfer when the receiver has lost its parts.
    case forgetsRestartedReceivers

    // MARK: Members

    /// Begins a change of members while another one is under way.
    case overlapsChanges
    /// Goes from old voters to new ones without a joint configuration (paper §6).
    case skipsJoint
    /// Counts one majority over the union of a joint configuration's voters.
    case countsJointAsOne
    /// Stops campaigning as soon as it is removed, committed or not (thesis §4.2.2).
    case leavesTooEarly
    /// Makes learners voters before they have caught up (thesis §4.2.1).
    case promotesAtOnce

    // MARK: Reads and handing over

    /// Answers reads without asking a majority.
    case readsUnconfirmed
    /// Lets answers to an older round confirm a read.
    case readsWithOldRound
    /// Reads before an entry of its own term is committed (thesis §6.4).
    case readsBeforeOwnEntry
    /// Transfers leadership to a voter that lacks entries (thesis §3.10).
    case transfersTooEarly
}
