import Foundation
import TestSupport

/// Network namespaces, one per node, joined by a bridge in a namespace of its own.
///
/// The machine's own network is untouched. The namespaces are removed when the test ends.
struct TestNetwork: Sendable {
    private let prefix: String
    private let count: Int
    /// A folder that appears empty to the nodes, as if its contents were on another machine.
    private let hidden: URL?

    /// Makes the namespaces and connects them.
    static func make(of count: Int, hiding hidden: URL? = nil) async throws -> TestNetwork {
        let prefix = "mgp\(Int.random(in: 10_000...99_999))"
        let network = TestNetwork(prefix: prefix, count: count, hidden: hidden)
        do {
            try await network.build()
        } catch {
            await network.remove()
            throw error
        }
        return network
    }

    private func build() async throws {
        try await ip("netns", "add", hub)
        try await ip("-n", hub, "link", "add", "bridge", "type", "bridge")
        try await ip("-n", hub, "link", "set", "bridge", "up")
        for index in 0..<count {
            let space = space(of: index)
            try await ip("netns", "add", space)
            try await ip(
                "-n", space, "link", "add", "eth", "type", "veth", "peer", "name", port(index),
                "netns", hub)
            try await ip("-n", hub, "link", "set", port(index), "master", "bridge", "up")
            try await ip("-n", space, "addr", "add", "\(host(of: index))/24", "dev", "eth")
            try await ip("-n", space, "link", "set", "eth", "up")
            try await ip("-n", space, "link", "set", "lo", "up")
        }
    }

    func cut(_ index: Int) async throws {
        try await ip("-n", hub, "link", "set", port(index), "down")
    }

    func mend(_ index: Int) async throws {
        try await ip("-n", hub, "link", "set", port(index), "up")
    }

    /// Connects a node to a second network, which carries its default route and has no other nodes.
    func addUplink(to index: Int) async throws {
        let space = space(of: index)
        let port = "up\(index + 1)"
        try await ip(
            "-n", space, "link", "add", "uplink", "type", "veth", "peer", "name", port, "netns", hub
        )
        try await ip("-n", hub, "link", "set", port, "up")
        try await ip("-n", space, "addr", "add", "10.98.0.\(index + 1)/24", "dev", "uplink")
        try await ip("-n", space, "link", "set", "uplink", "up")
        try await ip("-n", space, "route", "add", "default", "via", "10.98.0.254")
    }

    func removeDefaultRoute(of index: Int) async throws {
        try await ip("-n", space(of: index), "route", "delete", "default")
    }

    /// Removes or restores a node's address in the cluster's network.
    func setAddress(of index: Int, isThere: Bool) async throws {
        try await ip(
            "-n", space(of: index), "addr", isThere ? "add" : "delete", "\(host(of: index))/24",
            "dev", "eth")
    }

    /// Lets a node bind addresses that it lacks, as machines with keepalived do.
    func allowNonlocalBind(on index: Int) async throws {
        try await ip(
            "netns", "exec", space(of: index), "/bin/sh", "-c",
            "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind")
    }

    /// Switches off a node's interface, which keeps its address, and gives it another with `host`.
    func replaceInterface(of index: Int, host: String) async throws {
        let (space, port) = (space(of: index), "new\(index + 1)")
        try await ip("-n", space, "link", "set", "eth", "down")
        try await ip(
            "-n", space, "link", "add", "new", "type", "veth", "peer", "name", port, "netns", hub)
        try await ip("-n", hub, "link", "set", port, "master", "bridge", "up")
        try await ip("-n", space, "addr", "add", "\(host)/24", "dev", "new")
        try await ip("-n", space, "link", "set", "new", "up")
    }

    func remove() async {
        for index in 0..<count { try? await ip("netns", "delete", space(of: index)) }
        try? await ip("netns", "delete", hub)
    }

    func address(of index: Int) -> String { "\(host(of: index)):7946" }

    /// The command prefix that enters a node's namespace.
    func entrance(to index: Int) -> [String] {
        let entrance = ["/usr/bin/nsenter", "--net=/run/netns/\(space(of: index))"]
        guard let hidden else { return entrance }
        return entrance + [
            "/usr/bin/unshare", "--mount", "/bin/sh", "-c",
            #"mount -t tmpfs none "$0" && exec "$@""#, hidden.path,
        ]
    }

    private var hub: String { "\(prefix)hub" }
    private func space(of index: Int) -> String { "\(prefix)n\(index + 1)" }
    private func port(_ index: Int) -> String { "port\(index + 1)" }
    private func host(of index: Int) -> String { "10.99.0.\(index + 1)" }

    private func ip(_ arguments: String...) async throws {
        let result = try await Program.run("/sbin/ip", arguments)
        guard result.code == 0 else {
            throw NeverHappened(
                description: "ip \(arguments.joined(separator: " ")): \(result.errors)")
        }
    }
}
