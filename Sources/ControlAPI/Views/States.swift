/// An enum encoded as a JSON string, which preserves values from later releases.
package protocol OpenEnum: Codable, Hashable, Sendable, CustomStringConvertible {
    /// The string for each known case.
    static var names: [Self: String] { get }
    static func unknown(_ name: String) -> Self
}

extension OpenEnum {
    /// Parses a name.
    package init(_ name: String) {
        self = Self.names.first { $0.value == name }?.key ?? .unknown(name)
    }

    /// Reads a JSON string.
    package init(from decoder: any Decoder) throws { self.init(try String(from: decoder)) }

    /// Writes a JSON string.
    package func encode(to encoder: any Encoder) throws { try name.encode(to: encoder) }

    /// The name in JSON.
    package var name: String {
        Self.names[self] ?? Mirror(reflecting: self).children.first?.value as? String ?? ""
    }

    /// The same as `name`.
    package var description: String { name }
}

/// The state of a task, attempt, array member, rank or scheduled run.
package enum RunState: OpenEnum {
    case queued, claimed, running, complete, failed, canceled, lost
    /// `starting` is only for attempts, `skipped` for scheduled runs, and `waiting`, `ready` and
    /// `stopped` for ranks.
    case starting, skipped, waiting, ready, stopped
    case unknown(String)

    package static let names: [Self: String] = [
        queued: "queued", claimed: "claimed", running: "running", complete: "complete",
        failed: "failed", canceled: "canceled", lost: "lost", starting: "starting",
        skipped: "skipped", waiting: "waiting", ready: "ready", stopped: "stopped",
    ]
    /// The states of unfinished tasks.
    package static let open = [queued, claimed, running]
    /// The states of finished tasks.
    package static let finished = [complete, failed, canceled, lost]
}

extension [String: Int] {
    /// The count for a state, or zero.
    package subscript(state: RunState) -> Int { self[state.name] ?? 0 }
}

/// A node's state in the membership, or in its drain.
package enum NodeState: OpenEnum {
    case alive, suspect, dead, left, evicted
    case active, draining, drained
    case unknown(String)

    package static let names: [Self: String] = [
        alive: "alive", suspect: "suspect", dead: "dead", left: "left", evicted: "evicted",
        active: "active", draining: "draining", drained: "drained",
    ]

    /// Whether the node answers.
    package var isUp: Bool { self == .alive || self == .suspect }
    /// Whether the node is still in the cluster.
    package var isMember: Bool { self != .left && self != .evicted }
}

/// What has become of a task's results.
package enum ResultState: OpenEnum {
    case unfetched, removed, outdated, discarded, fetched
    case unknown(String)

    package static let names: [Self: String] = [
        unfetched: "unfetched", removed: "removed", outdated: "outdated", discarded: "discarded",
        fetched: "fetched",
    ]
}

/// The machine-readable form of a task's `reason` or `waits_for`.
package enum TaskCause: OpenEnum {
    case timedOut, nodeOutOfMemory, memberCanceled, programMissing, inputClosed, memberAway
    case memoryCapped, wrongResult
    case unknown(String)

    package static let names: [Self: String] = [
        timedOut: "timed_out", nodeOutOfMemory: "node_out_of_memory",
        memberCanceled: "member_canceled", programMissing: "program_missing",
        inputClosed: "input_closed", memberAway: "member_away", memoryCapped: "memory_capped",
        wrongResult: "wrong_result",
    ]
}
