package import Model

/// The time-outs and bounds of membership.
///
/// All nodes of a cluster should use one profile: a node with shorter timeouts suspects the others
/// without cause.
package struct GossipConfiguration: Hashable, Sendable {
    /// How often a node probes one other member; 50 ms…30 s.
    ///
    /// It sets load and detection time: about two packets per interval and node, and a first
    /// suspicion after 1.6 intervals on average (SWIM §3.1), plus one for the probe itself.
    package var probeInterval: Duration
    /// How long a probe waits for a reply before indirect probes start.
    ///
    /// Allow a few round trips, but leave indirect probes half of `probeInterval`.
    package var probeTimeout: Duration
    /// The interval between packets that carry only rumours, as opposed to probes that piggyback
    /// them.
    ///
    /// It ranges from 10 ms to `probeInterval`. A rumour's first send waits only an eighth of the
    /// interval.
    package var rumourInterval: Duration
    /// How often a node exchanges its member list with a random member; 1 s…10 min.
    ///
    /// This is a fallback: the fingerprints in probes reveal differences within a few intervals.
    /// Above `smallMembersMax` members, the interval grows in proportion.
    package var exchangeInterval: Duration
    /// How often a node retries one dead member; it never gives up.
    ///
    /// This determines how long a healed partition takes to merge.
    package var reconnectInterval: Duration
    /// How long a joiner waits for each seed; allow for a TCP connect and several round trips.
    package var joinTimeout: Duration
    /// How long a peer's known process has to prove that it is alive, before a new process with the
    /// same key at another address replaces it.
    ///
    /// Allow several round trips, but no more: a node that restarts at a new address waits this
    /// long.
    package var instanceTimeout: Duration
    /// How long a leaving node keeps replying, so that its leave message spreads; a few times
    /// `rumourInterval`.
    package var leaveLinger: Duration

    /// The minimum suspicion time in probe intervals, before scaling by log₁₀(cluster size); 2…8, α
    /// of Lifeguard §IV.B.
    ///
    /// Lower values detect failures sooner; higher ones tolerate slow nodes. With 20 nodes (profile
    /// `lan`), the default tolerates 5 s of silence, including 1 s for the probe to fail, and
    /// detects a killed node within 6 s (`DetectionTests`).
    package var suspicionFactor = 3.15
    /// How many times longer an unconfirmed suspicion lasts than a fully confirmed one; 1…10, β of
    /// Lifeguard §IV.B.
    package var suspicionStretch = 6.0
    /// How many direct pings an unanswered probe sends, evenly spaced; 1…10.
    ///
    /// At 30 % loss, 1 probe in 250 fails with six pings, and 1 in 9 with a single ping.
    package var pingsPerProbe = 6
    /// Each rumour is sent ⌈factor × log₁₀(cluster size)⌉ times (λ of SWIM §4.1).
    package var retransmitFactor = 4.0
    /// The minimum number of sends per rumour; one lost packet matters more in a small cluster.
    package var retransmitMin = 8
    /// How many members are asked to ping a node that did not answer a direct probe (k of SWIM
    /// §3.1).
    package var indirectCount = 3
    /// How many members receive rumours in each gossip round.
    package var rumourFanout = 3
    /// The worst local health score (Lifeguard §IV.A); timeouts are multiplied by score + 1.
    package var healthMax = 8
    /// How many join requests are sent, over all seeds, before a join fails.
    package var joinAttemptsMax = 8

    /// The largest cluster that counts as small: `exchangeInterval` applies unscaled, and picking
    /// random members scans the whole list.
    package static let smallMembersMax = 64
    /// How many member-list exchanges in a row are skipped while all fingerprints match.
    package static let exchangesSparedMax = 9
    /// Up to this many recent joiners get rumours from their sponsors alone, not by gossip.
    package static let recentJoinersMax = 64
    /// The most rumours that a sponsor buffers for its joiners.
    package static let newsForJoinersMax = 1_024
    /// The most queued rumours; beyond this, the most often sent are dropped.
    package static let rumoursMax = 4_096
    /// The largest datagram payload that other components may send, in bytes.
    package static let datagramPayloadSizeBytesMax =
        Channel.datagramSizeBytesMax - Envelope.overheadSizeBytes(via: .datagram) - 8
    /// The most packets per second that are verified from one source address.
    package static let packetsPerSecondMax = 4_000
    /// How many undecryptable datagrams get a signature check per second, over all sources.
    ///
    /// Dropping the rest is safe. Such a datagram is either forged or caused by a key rotation, and
    /// a probe by stream detects a rotation too.
    package static let undecryptablePerSecondMax = 256
    /// How many source addresses get their own rate limit; the rest share one.
    package static let sourcesMax = 4_096
    /// The most join requests and introductions handled per second, over all sources.
    package static let unauthenticatedPerSecondMax = 128
    /// How many lookups of missing admissions this node sends per second.
    package static let questionsPerSecondMax = 20
    /// How many accusations this node refutes per second; each costs a write on every node's disk.
    ///
    /// A skipped accusation arrives again with the next probe, long before the suspicion times out.
    package static let refutationsPerSecondMax = 8
    /// How many eviction notices this node sends per second, to all evicted nodes together.
    package static let evictionNoticesPerSecondMax = 2
    /// How many messages per second this node sends to duplicates that have its key.
    package static let duplicateAliveMessagesPerSecondMax = 16
    /// How many new alive messages of one member are accepted per second; the next member-list
    /// exchange delivers any that were skipped.
    package static let aliveMessagesPerSecondMax = 16
    /// The most bytes of a member list in one frame.
    static let memberListPageSizeBytesMax = 1 << 20

    /// A known bug to switch on, to check that the tests catch it.
    package var mutation: GossipMutation?

    /// Creates the timeouts for a kind of network.
    ///
    /// `lan` and `wan` are modelled on Serf's; `local` is five times as fast as `lan`.
    package init(profile: TimingProfile) {
        switch profile {
        case .local:
            probeInterval = .milliseconds(200)
            probeTimeout = .milliseconds(80)
            rumourInterval = .milliseconds(50)
            exchangeInterval = .seconds(5)
            reconnectInterval = .milliseconds(500)
            joinTimeout = .seconds(1)
            instanceTimeout = .milliseconds(200)
            leaveLinger = .milliseconds(200)
        case .lan:
            probeInterval = .seconds(1)
            probeTimeout = .milliseconds(400)
            rumourInterval = .milliseconds(150)
            exchangeInterval = .seconds(30)
            reconnectInterval = .seconds(1)
            joinTimeout = .seconds(2)
            instanceTimeout = .milliseconds(200)
            leaveLinger = .milliseconds(500)
        case .wan:
            probeInterval = .seconds(5)
            probeTimeout = .seconds(2)
            rumourInterval = .milliseconds(500)
            exchangeInterval = .seconds(60)
            reconnectInterval = .seconds(5)
            joinTimeout = .seconds(5)
            instanceTimeout = .seconds(1)
            leaveLinger = .seconds(2)
        }
    }
}
