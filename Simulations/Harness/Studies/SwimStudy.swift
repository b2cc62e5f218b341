package import Gossip
import Model

/// Compares the production membership protocol with published SWIM results.
///
/// All nodes start with a full member list. Each part of the study has its own cluster, so that
/// none disturbs another.
package struct SwimStudy: Sendable {
    /// How many nodes there are, 8 or more.
    package var nodeCount: Int
    /// The seed, which determines all results.
    package var seed: UInt64
    /// For how many probe periods load and detection are measured.
    package var periods = 20
    /// How many times each kind of event (join, leave, failure) is measured; events do not overlap.
    package var eventCount = 5
    /// About how many probes are sent in the packet loss study.
    package var lossyProbes = 250_000
    /// The membership protocol's timing settings.
    package var configuration = GossipConfiguration(profile: .lan)

    /// One experiment of the membership study.
    package enum Part: String, Sendable, CaseIterable {
        /// Packet load and time to the first probe, in an idle cluster.
        case idle
        /// The experiment in which nodes join.
        case joins
        /// The experiment in which nodes leave.
        case leaves
        /// The experiment in which nodes fail.
        case failures
        /// Probes of healthy nodes that fail through packet loss.
        case losses
    }

    /// The packet loss rate in the `losses` part of the study.
    static let loss = 0.3
    /// The cap on nodes in the packet loss experiment, whose result is independent of cluster size.
    static let lossyNodesMax = 64
    /// How many members a leaving node notifies directly, as in `Membership`.
    static let leaveMessagesMax = 64
    /// The timeout for a change to reach all nodes.
    static let patience: Duration = .seconds(60)

    /// Makes a study of `nodeCount` nodes.
    package init(nodeCount: Int, seed: UInt64) {
        self.nodeCount = nodeCount
        self.seed = seed
    }

    var theory: SwimTheory { SwimTheory(count: nodeCount, configuration: configuration) }
    var period: Duration { configuration.probeInterval }

    /// Runs one experiment of the study, and returns its measurements.
    package func rows(of part: Part) -> [SwimRow] {
        switch part {
        case .idle: idleRows()
        case .joins: joinRows()
        case .leaves: leaveRows()
        case .failures: failureRows()
        case .losses: lossRows()
        }
    }

    /// A running cluster, with spare machines for joiners.
    func cluster(of count: Int, spare: Int = 0, salt: UInt64) -> MembershipCluster {
        let cluster = MembershipCluster(
            count: count + spare, configuration: configuration, seed: seed ^ salt << 32)
        do {
            try cluster.formAtOnce(count)
        } catch {
            preconditionFailure("the configuration is out of bounds: \(error)")
        }
        cluster.run(for: period * 3)
        return cluster
    }

    // MARK: Changes

    /// Performs `change`, and measures how soon the observers see node `number` in `state`.
    ///
    /// - Returns: The seconds until the first observer sees that state, and until all observers see
    ///   it; `nil` on timeout.
    private func watch(
        _ cluster: MembershipCluster, _ number: Int, become state: MembershipState,
        seenBy observers: Set<Int>, after change: () -> Void
    ) -> (first: Double, all: Double)? {
        let member = cluster.id(number)
        let begin = cluster.now
        let seen = Seen(observers)
        cluster.observe = { observer, subject, now in
            if subject == member, now == state { seen.note(observer, at: cluster.now) }
        }
        change()
        let isDone = cluster.run(for: SwimStudy.patience) { seen.missing.isEmpty }
        cluster.observe = { _, _, _ in }
        guard isDone, let first = seen.first else { return nil }
        return ((first - begin).seconds, (cluster.now - begin).seconds)
    }

    private final class Seen {
        var missing: Set<Int>
        var first: Instant?

        init(_ observers: Set<Int>) { missing = observers }

        func note(_ observer: Int, at now: Instant) {
            if missing.remove(observer) != nil, first == nil { first = now }
        }
    }

    private func joinRows() -> [SwimRow] {
        let cluster = cluster(of: nodeCount, spare: eventCount, salt: 2)
        let all = (0..<eventCount).compactMap { event -> Double? in
            cluster.run(for: period * 3)
            let joiner = nodeCount + event
            // The join cannot throw: forming the cluster has validated the configuration.
            return watch(
                cluster, joiner, become: .alive, seenBy: Set(0..<joiner),
                after: { try? cluster.join(joiner) })?.all
        }
        return [
            SwimRow(
                "a node joins: all show it", unit: "s", theory: theory.secondsToAll(), samples: all,
                of: eventCount)
        ]
    }

    private func leaveRows() -> [SwimRow] {
        let cluster = cluster(of: nodeCount, salt: 3)
        let all = (0..<eventCount).compactMap { event -> Double? in
            cluster.run(for: period * 3)
            let leaver = nodeCount - 1 - event
            return watch(
                cluster, leaver, become: .left, seenBy: Set(0..<leaver),
                after: { cluster.tell(leaver, .leave) })?.all
        }
        return [
            SwimRow(
                "a node leaves: all show it", unit: "s", theory: secondsToLeave, samples: all,
                of: eventCount)
        ]
    }

    /// The predicted time for a leave to reach all nodes; `nil` if all are notified directly.
    var secondsToLeave: Double? {
        guard nodeCount - 1 > SwimStudy.leaveMessagesMax else { return nil }
        let times = (0..<eventCount).map { event in
            SwimTheory(count: nodeCount - event, configuration: configuration)
                .secondsToAll(toldInPerson: SwimStudy.leaveMessagesMax)
        }
        return Statistics.mean(times)
    }

    private func failureRows() -> [SwimRow] {
        let cluster = cluster(of: nodeCount, salt: 4)
        var random = SeededGenerator(seed: seed)
        let times = (0..<eventCount).compactMap { event -> (first: Double, all: Double)? in
            cluster.run(for: period * 3 + random.duration(upTo: period))
            let victim = nodeCount - 1 - event
            return watch(
                cluster, victim, become: .dead, seenBy: Set(0..<victim),
                after: { cluster.kill(victim) })
        }
        return [
            SwimRow(
                "a node fails: the first shows it", unit: "s",
                theory: theory.secondsToFirstDeath, samples: times.map(\.first), of: eventCount),
            SwimRow(
                "a node fails: all show it", unit: "s",
                theory: theory.secondsToFirstDeath + theory.secondsToAll(),
                samples: times.map(\.all), of: eventCount),
        ]
    }
}
