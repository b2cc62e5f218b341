import Foundation
import Glibc
import Subprocess
import SystemPackage

enum NetworkFault: Sendable {
    /// Each packet, or only each datagram, is dropped with this probability.
    case loss(Double, datagramsAlone: Bool)
    /// All packets to this member are dropped.
    case deaf(Int)
    /// All packets from this member are dropped.
    case mute(Int)
    /// Packets between two members are dropped.
    case cut(Int, Int)
    /// Packets between even-numbered and odd-numbered members are dropped.
    case split
}

/// The benchmark's network, with one network namespace per node.
///
/// A veth pair links each node's namespace to the benchmark's namespace, which routes all packets
/// and injects faults with iptables rules. The namespaces and their processes end with the
/// benchmark (see `enter`).
struct MembershipNetwork: Sendable {
    /// Whether network faults can be injected, which requires `iptables`.
    let canFail: Bool

    private static let gateway = "10.231.255.254"
    private static let nodesMax = 250

    /// Re-executes the benchmark as PID 1 of new namespaces, so that its children and its network
    /// end with it.
    static func enter(_ arguments: [String]) throws -> Never {
        guard geteuid() == 0 else {
            throw BenchFailure(
                "membership: members live in network namespaces, which need root; run it as root")
        }
        let own = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath().path
        let command =
            ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", own]
            + arguments
        var argv: [UnsafeMutablePointer<CChar>?] = command.map { strdup($0) }
        argv.append(nil)
        execv("/usr/bin/unshare", argv)
        throw BenchFailure("/usr/bin/unshare can't be run: \(String(cString: strerror(errno)))")
    }

    /// Creates the members' network namespaces; call it after `enter`.
    static func make(of count: Int) async throws -> MembershipNetwork {
        guard count <= nodesMax else {
            throw BenchFailure("--nodes \(count): at most \(nodesMax)")
        }
        // Named namespaces are files in /run; a private tmpfs keeps them hidden and temporary.
        try await Tool.run("/usr/bin/mount", ["-t", "tmpfs", "none", "/run"])
        try FileManager.default.createDirectory(
            atPath: "/run/netns", withIntermediateDirectories: true)
        var lines = ["link set lo up"]
        for node in 0..<count {
            lines += [
                "netns add n\(node)",
                "link add p\(node) type veth peer name eth netns n\(node)",
                "addr add \(gateway)/32 dev p\(node)", "link set p\(node) up",
                "route add \(address(of: node))/32 dev p\(node)",
            ]
        }
        try await Tool.run("/sbin/ip", ["-batch", "-"], input: lines)
        for node in 0..<count {
            try await Tool.run(
                "/sbin/ip", ["-n", "n\(node)", "-batch", "-"],
                input: [
                    "link set lo up", "addr add \(address(of: node))/32 dev eth",
                    "link set eth up", "route add default via \(gateway) dev eth onlink",
                ])
        }
        try "1".write(
            toFile: "/proc/sys/net/ipv4/ip_forward", atomically: false, encoding: .utf8)
        let network = MembershipNetwork(
            canFail: FileManager.default.isExecutableFile(atPath: filter))
        if network.canFail { try await network.lift() }
        return network
    }

    private static let filter = "/usr/sbin/iptables-restore"

    /// A member's IP address; even and odd members are in different subnets.
    static func address(of node: Int) -> String { "10.231.\(node % 2).\(node / 2 + 1)" }

    /// The file that names a member's namespace.
    static func namespace(of node: Int) -> String { "/run/netns/n\(node)" }

    /// Replaces the active network faults with these.
    func impose(_ faults: NetworkFault...) async throws {
        let rules = faults.flatMap(MembershipNetwork.rules).map { "-A FORWARD \($0) -j DROP" }
        try await Tool.run(
            MembershipNetwork.filter, [],
            input: ["*filter", ":FORWARD ACCEPT [0:0]"] + rules + ["COMMIT"])
    }

    /// Removes all network faults.
    func lift() async throws { try await impose() }

    private static func rules(of fault: NetworkFault) -> [String] {
        switch fault {
        case .loss(let share, let datagramsAlone):
            [
                (datagramsAlone ? "-p udp " : "")
                    + "-m statistic --mode random --probability \(share)"
            ]
        case .deaf(let node): ["-d \(address(of: node))"]
        case .mute(let node): ["-s \(address(of: node))"]
        case .cut(let one, let other):
            [
                "-s \(address(of: one)) -d \(address(of: other))",
                "-s \(address(of: other)) -d \(address(of: one))",
            ]
        case .split:
            ["-s 10.231.0.0/24 -d 10.231.1.0/24", "-s 10.231.1.0/24 -d 10.231.0.0/24"]
        }
    }
}

/// Runs a system program to completion.
enum Tool {
    static func run(_ path: String, _ arguments: [String], input: [String] = []) async throws {
        let result = try await Subprocess.run(
            .path(FilePath(path)), arguments: Arguments(arguments),
            input: .string(input.map { $0 + "\n" }.joined()),
            output: .string(limit: 1 << 16), error: .string(limit: 1 << 16))
        guard result.terminationStatus.isSuccess else {
            throw BenchFailure(
                "\(path) \(arguments.joined(separator: " ")): \(result.standardError)")
        }
    }
}
