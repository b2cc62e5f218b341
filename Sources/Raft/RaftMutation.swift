import Model

/// Known Raft bugs that tests switch on, to check that each is caught.
package enum RaftMutation: String, MutationSwitch {
    // MARK: Elections

    /// Votes without comparing logs (paper §5.4.1).
    case votesWithoutLogCheck
    /// Forgets its vote within a term.
    case votesTwice
    /// Sends its vote before the vote is on disk.
    case votesBeforeDisk
    /// As the only voter, becomes leader before its own vote is on disk.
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
    /// Counts the leader's own entries towards a majority before they are on its disk.
    case countsUnpersisted
    /// Acknowledges entries before they are on disk.
    case answersBeforeDisk
    /// Acknowledges its whole log instead of the part that was compared with the leader's.
    case answersLastIndex
    /// Adopts the leader's commit index even for entries not yet matched with the leader's log.
    case commitsUnchecked
    /// Truncates its log after every append, even a stale duplicate.
    case truncatesAlways
    /// Keeps using a Raft configuration whose log entry was overwritten (paper §6).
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
    /// Stops campaigning as soon as its removal is in its log, even if uncommitted (thesis §4.2.2).
    case leavesTooEarly
    /// Makes learners voters before they have caught up (thesis §4.2.1).
    case promotesAtOnce

    // MARK: Reads and handing over

    /// Answers reads without asking a majority.
    case readsUnconfirmed
    /// Lets replies to an earlier heartbeat round confirm a linearizable read.
    case readsWithOldRound
    /// Serves reads before an entry of the leader's own term is committed (thesis §6.4).
    case readsBeforeOwnEntry
    /// Transfers leadership to a voter that lacks entries (thesis §3.10).
    case transfersTooEarly
}
