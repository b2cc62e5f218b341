import Model

/// Known membership bugs that tests switch on, to check that each is caught.
package enum GossipMutation: String, MutationSwitch {
    /// A member once seen dead stays dead despite its messages, so after a mass restart live nodes
    /// appear dead (memberlist#311).
    case leavesDeadForGood
    /// Receiving a stale alive message again revives a dead member (memberlist#312).
    case revivesByOldView
    /// A member that left is marked dead, so it is retried forever (memberlist#253).
    case takesLeftForDead
    /// Payloads are not sent while any rumour is queued (memberlist#299).
    case starvesPayloads
    /// A member that has been dead for a day is no longer retried (serf#605).
    case stopsReconnecting
    /// After one malformed packet, the node ignores all packets.
    case stopsAtMalformed
    /// A node accepts a suspicion about itself instead of refuting it.
    case obeysSuspicion
    /// A node's newest process instance is accepted without querying the known one, so a copy of a
    /// data directory displaces the original.
    case believesNewest
    /// A stale reply counts as proof that a node's old process still runs, so a node that has moved
    /// is refused as a duplicate.
    case believesOldAnswers
    /// A node stops when one member calls it a duplicate, without verifying that, so one stolen key
    /// can stop all nodes.
    case obeysRefusal
    /// Any member accepts any join token without asking its issuer, so use limits and revocation
    /// are bypassed.
    case admitsByAnyToken
    /// Evictions signed by any member are accepted, not only those signed by a voter, so one stolen
    /// key can evict all other nodes.
    case believesAnyAmendment
    /// Packets from evicted nodes are still accepted.
    case hearsEvicted
    /// Each copy of an accusation counts as a confirmation: one stolen key makes a quorum.
    case countsRepeatedAccuser
    /// A joiner repeats its request to a busy seed at the usual pace, and then gives up.
    case hurriesBusySeed
    /// Every join is gossiped, however many nodes join, so that probes fail on slow nodes.
    case gossipsEveryJoin
    /// Busy members are accused again after each refutation, and that gossip keeps them busy.
    case repeatsFalseAlarms
    /// Peers that are more than one release behind are not refused.
    case hearsOldReleases
}
