import Foundation

/// Daemon option values by name; in a change, an empty list restores the default.
package typealias HostOptions = [String: [String]]

/// A request from `client cluster` to its agent, `daemon host`; answered by a `HostReply`.
///
/// Add only cases and optional fields: `status` and `down` may talk to an agent of another build.
package enum HostRequest: Codable, Sendable {
    /// Validates an option, skipping machine-specific checks.
    case check(option: String, values: [String])
    /// Locks out other `client cluster` commands until the agent exits.
    case lock
    /// Reports the node's state and what these options would change, without applying them yet.
    case inspect(HostOptions)
    /// Makes a short-lived join token for `count` nodes.
    case invite(count: Int)
    /// Revokes the token from `invite`.
    case revokeInvitation
    /// Starts the node with the host agent's own build; on failure, restores the previous options.
    case start(HostEntry)
    /// Stops the node and its tasks, and disables its service; with `leaves`, the node first hands
    /// its work over to peers.
    ///
    /// Without `losesTasks`, the request fails if a task cannot be rerun.
    case stop(leaves: Bool, losesTasks: Bool)
    /// Stops only the daemon, so that all nodes can upgrade at once; its tasks and service stay.
    case halt
    /// Deletes a stopped node's data, options and service.
    case delete
    /// Describes a node that runs as root, as far as is possible without sudo.
    case observe
    /// Tests whether this host can connect to these addresses.
    case dial([String])
    /// Evicts this host's former nodes, which the current node has replaced.
    case evictPredecessors
    /// Lets a person use a node that runs as root.
    case admit(String)
    /// Takes a person's access to this node away, and revokes the API tokens of that name.
    case dismiss(String)
    /// Removes a person's schedules and cancels their tasks, on all nodes; names what they leave.
    case stopWork(of: String)
    /// Lists whose work a stop would affect, with a note for each submitter.
    case listWork(HostExtent)
}

/// How much of a cluster is about to stop.
package enum HostExtent: Codable, Sendable {
    /// The nodes with these IDs, while others go on.
    case nodes([String])
    /// All nodes; with `includesData`, their data is deleted too.
    case cluster(includesData: Bool)
}

/// How a starting node enters its cluster.
package enum HostEntry: Codable, Equatable, Sendable {
    /// Bootstraps the cluster.
    case found
    /// Joins through a member.
    case join(seed: String, token: String)
    /// Restarts an existing node; with `needsQuorum`, it must also reach the lock's quorum.
    case resume(needsQuorum: Bool)
}

/// The answer to a `HostRequest`.
package struct HostReply: Codable, Sendable {
    /// Why the request has failed, and what to do.
    package var failure: String?
    /// The node's state, in reply to an `inspect`, `start` or `halt` request.
    package var report: HostReport?
    /// How a new node joins the cluster (seed address and token), in reply to an `invite` request.
    package var entry: HostEntry?
    /// The answer to `dial`: the addresses that could not be reached.
    package var blocked: [String]?
    /// The person's UID on this host, in reply to `admit` or `dismiss`; absent without an account.
    package var userID: UInt32?
    /// Whether `admit` or `dismiss` has failed since only a directory service can change the group.
    package var needsDirectory: Bool?
    /// Notes on what the request replaced, dropped or kept.
    package var notes: [String] = []

    /// Makes an empty reply, which means success.
    package init() {}
}

/// The state of a host and its node, as reported to `client cluster`.
package struct HostReport: Codable, Sendable {
    /// The cluster that the data directory belongs to.
    package var cluster: String?
    /// The node's ID, if it is a member.
    package var nodeID: String?
    /// Where the node's data is, or would be.
    package var dataDirectory = ""
    /// The machine's hostname.
    package var hostName = ""
    /// The host names or data directories of other nodes whose data this host can see, for example
    /// in a shared home folder.
    package var otherNodes: [String] = []
    /// The newest build that has opened the data.
    package var build: BuildStamp?
    /// Whether a daemon has the data open.
    package var isRunning = false
    /// Whether `client cluster up` has set the node up.
    package var isManaged = false
    /// Whether the node runs the same build as `daemon host`, under the preferred service manager.
    package var isCurrent = false
    /// The requested options that differ from the current ones.
    package var changes: HostOptions = [:]
    /// The node's options before `changes`.
    package var options: HostOptions?
    /// Why the node cannot run here with these options.
    package var obstacle: String?
    /// The node's member list; empty if it does not answer.
    package var members: [NodeView] = []
    /// The cluster's health as the node sees it.
    package var health: HealthView?
    /// What starts the node at boot.
    package var service: String?
    /// The limits the node enforces, such as `memory`.
    package var enforced: [String] = []
    /// The host's unmet requirements for running a node, each with its remedy.
    package var remedies: [String] = []

    /// What to do on the host if other nodes cannot connect to its node.
    package var firewallRemedy: String?
    /// The host's IPv4 addresses.
    package var addresses: [String]?
    /// The members of the node's `--user-group`, if it runs as root and has one.
    package var users: [String]?
    /// The values that repeatable options have unless they are set.
    package var defaultLists: HostOptions?
    /// The sign by which the client of 0.8.0 knows that it may send `listWork`.
    private var agentLevel: Int? = 1

    /// The port that is probed to check that the firewall lets ranks connect.
    package static let rankPort: UInt16 = 29_999

    /// Makes the report for a host that has no node.
    package init() {}

    /// The node as it sees itself.
    package var node: NodeView? { members.first { $0.id == nodeID } }

    /// Whether the node may run multi-node tasks.
    package var allowsRanks: Bool {
        ["true", "yes", "on", "1"].contains(options?["allow-host-network"]?.last?.lowercased())
    }
    /// Whether the node answers and sees a majority of voters.
    package var hasQuorum: Bool { health.map { $0.voters > 0 && $0.quorumMargin >= 0 } ?? false }
}

/// Encodes requests and replies as JSON lines.
package enum HostLine {
    /// Encodes a message as JSON, without a trailing newline.
    package static func encode(_ value: some Encodable) throws -> String {
        String(decoding: try JSONEncoder().encode(value), as: UTF8.self)
    }

    /// Decodes a JSON line; `nil` if it is not a `Value`.
    package static func decode<Value: Decodable>(_ line: String) -> Value? {
        try? JSONDecoder().decode(Value.self, from: Data(line.utf8))
    }
}
