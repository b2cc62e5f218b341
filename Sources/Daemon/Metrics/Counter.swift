import Cluster
import NodeIO

/// What a daemon counts.
enum Counter: Hashable, Sendable {
    case datagramsSent
    case framesSent
    /// `reason` is one of the core's fixed strings.
    case packetsDropped(reason: String)
    case streamsRefused(StreamRefusal)
    case claimsRequested
    case claimsGranted
    case claimsDenied
    case preemptions(Preemption.Ground)
    case leasesLapsed
    case leasesExtended
    case diskWritesFailed

    /// All counters, once per label value, so that each is exported even while it is zero.
    static let all: [Counter] =
        [
            .datagramsSent, .framesSent, .claimsRequested, .claimsGranted, .claimsDenied,
            .leasesLapsed, .leasesExtended, .diskWritesFailed,
        ] + dropReasons.map(packetsDropped) + StreamRefusal.allCases.map(streamsRefused)
        + Preemption.Ground.allCases.map(preemptions)

    /// The core's reasons for dropping a packet; `ArchitectureTests` checks the list.
    private static let dropReasons = [
        "bad join reply", "bad signature", "busy", "clone", "copy of an unknown log", "evicted",
        "foreign", "forged floor", "forged statement", "former boot", "join refused", "malformed",
        "malformed blob message", "malformed image message", "malformed payload",
        "not a member yet", "not begun yet", "old release", "out of place", "oversize",
        "oversize own metadata", "oversize to send", "own key under another boot", "own packet",
        "rate", "refusal of another boot", "replay", "retired key", "too many calls",
        "too many log readings", "too many measurements", "unknown key", "unknown sender",
        "unproven boot", "unreadable", "unreadable metadata", "wrong veil",
    ]

    /// The metric's name without prefix and unit.
    var family: String {
        switch self {
        case .datagramsSent: "datagrams_sent"
        case .framesSent: "frames_sent"
        case .packetsDropped: "packets_dropped"
        case .streamsRefused: "streams_refused"
        case .claimsRequested: "claims_requested"
        case .claimsGranted: "claims_granted"
        case .claimsDenied: "claims_denied"
        case .preemptions: "preemptions"
        case .leasesLapsed: "leases_lapsed"
        case .leasesExtended: "leases_extended"
        case .diskWritesFailed: "disk_writes_failed"
        }
    }

    /// The metric's help text.
    var help: String {
        switch self {
        case .datagramsSent: "Datagrams sent to other nodes."
        case .framesSent: "Frames sent to other nodes over streams."
        case .packetsDropped: "Incoming packets dropped, by reason."
        case .streamsRefused: "Node-to-node streams and frames rejected, by reason."
        case .claimsRequested: "Claims on tasks and array chunks requested from the lock."
        case .claimsGranted: "Claims on tasks and array chunks granted by the lock."
        case .claimsDenied: "Claims on tasks and array chunks denied by the lock."
        case .preemptions: "Tasks and array chunks that this node stopped for others, by reason."
        case .leasesLapsed: "Leases that expired before they could be renewed."
        case .leasesExtended: "Lease renewals."
        case .diskWritesFailed: "Writes to the node's database that failed."
        }
    }

    /// The value of the metric's `reason` label, if it has one.
    var reason: String? {
        switch self {
        case .packetsDropped(let reason): reason
        case .streamsRefused(let refusal): refusal.rawValue
        case .preemptions(let ground): ground.rawValue
        default: nil
        }
    }
}

extension Counter: Comparable {
    static func < (left: Counter, right: Counter) -> Bool {
        (left.family, left.reason ?? "") < (right.family, right.reason ?? "")
    }
}
