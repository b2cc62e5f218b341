import Messaging
import Model
import Reports

/// Notices a change in the cluster's failures that has lasted a minute.
struct HealthWatch: Sendable {
    /// The failures that this node sees.
    struct View: Sendable {
        /// A hash of each failure's kind and nodes; 0 for a healthy cluster.
        let signature: UInt64
        let text: String
    }

    /// How often the cluster's health is checked.
    static let interval: Duration = .seconds(10)
    /// How long a change must last.
    static let settleTime: Duration = .seconds(60)
    /// The most failures in a message, and the longest text of one, in bytes.
    private static let (failuresMax, failureSizeBytesMax) = (5, 240)

    /// When the next check is due.
    private(set) var nextLook = Instant.zero
    /// The signature of the latest checks, and since when they have given it.
    private var latest: (signature: UInt64, since: Instant)?
    /// The last view that has lasted.
    private(set) var settled: View?

    /// Records a check; returns whether `settled` has changed.
    mutating func checked(_ findings: [ClusterHealth.Finding], at now: Instant) -> Bool {
        nextLook = now + Self.interval
        let failures = findings.filter(\.isFailure)
        let keys = Set(
            failures.map { ([$0.code.rawValue] + $0.nodes.sorted()).joined(separator: " ") })
        let signature = keys.reduce(0) { $0 ^ RegisterGossip.hash(Array($1.utf8)) }
        guard let latest, latest.signature == signature else {
            latest = (signature, now)
            return false
        }
        guard now - latest.since >= Self.settleTime, settled?.signature != signature else {
            return false
        }
        settled = View(signature: signature, text: Self.text(of: failures))
        return true
    }

    private static func text(of failures: [ClusterHealth.Finding]) -> String {
        guard !failures.isEmpty else { return "The cluster is healthy again." }
        let lines = failures.prefix(failuresMax).map {
            "- " + NewsText.oneLine($0.message).cut(toBytes: failureSizeBytesMax)
        }
        return
            (["The cluster has \(counted(failures.count, "problem")):"] + lines + [
                "  client health"
            ])
            .joined(separator: "\n")
    }
}
