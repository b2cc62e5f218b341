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
    /// Lets a sole voter become leader before its vote for itself is on disk.
    case leadsOnUnwrittenVote
    /// Makes a node start an election without a pre-vote (thesis §9.6).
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
    /// Makes a follower acknowledge its whole log, not only the part checked against the leader's.
    case answersLastIndex
    /// Makes a follower adopt the leader's commit index even for entries that it has not checked
    /// against the leader's log.
    case commitsUnchecked
    /// Truncates its log after every append, even a stale duplicate.
    case truncatesAlways
    /// Keeps using a Raft configuration whose log entry was overwritten (paper §6).
    case keepsLostMembers

    // MARK: Snapshots

    /// Makes a node keep its log after installing a snapshot that conflicts with the log (paper
    /// §7).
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
    /// Makes a node stop running for leader as soon as its log contains its own removal, even if
    /// that is uncommitted (thesis §4.2.2).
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
