import Gossip
import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Every node can report why no node claims a task, and what would help.
@Suite struct ObstacleTests {
    struct Row: Sendable, CustomTestStringConvertible {
        let reason: String
        /// The whole wait reason, if it has other words than each node's `reason`.
        var summary: String?
        let remedy: String
        let ask: @Sendable (inout TaskSpec) -> Void
        var deny: @Sendable (inout NodeConfiguration) -> Void = { _ in }
        var allow: @Sendable (inout NodeConfiguration) -> Void = { _ in }
        var testDescription: String { reason }
    }

    private static let task = FileCluster.task(1)

    private static func volume(_ source: String) -> VolumeMount {
        VolumeMount(source: source, target: "/v", isReadOnly: false)
    }

    private static let rows = [
        Row(
            reason: "volume /srv/it's",
            remedy: #"restart node0 with --allow-volume '/srv/it'\''s'"#,
            ask: { $0.volumes = [volume("/srv/it's")] }, deny: { $0.volumesAllowed = ["/sr"] },
            allow: { $0.volumesAllowed = ["/srv"] }),
        Row(
            reason: "root file system /roots/a", remedy: "--allow-volume /roots/a",
            ask: { $0.rootfs = .directory("/roots/a") }, allow: { $0.volumesAllowed = ["/"] }),
        Row(
            reason: "can't limit memory", remedy: "--best-effort",
            ask: { $0.resources.cpuMillis = 1_000 }, deny: { $0.limitsResources = false }),
        Row(
            reason: "CAP_SYS_ADMIN", remedy: "--allow-cap CAP_SYS_ADMIN",
            ask: { $0.options.capabilitiesAdded = ["CAP_SYS_ADMIN"] },
            deny: { $0.capabilitiesAllowed = ["CAP_NET_ADMIN"] },
            allow: { $0.capabilitiesAllowed = ["ALL"] }),
        Row(
            reason: "host networking", remedy: "with --allow-host-network",
            ask: { $0.options.network = .host }, allow: { $0.allowsHostNetwork = true }),
        Row(
            reason: "outbound networking", remedy: "with --allow-outbound-network",
            ask: { $0.options.network = .outbound }, allow: { $0.allowsOutboundNetwork = true }),
        Row(
            reason: "project quotas", remedy: "prjquota", ask: { $0.options.diskBytes = 1 << 20 },
            allow: { $0.limitsDisk = true }),
        Row(
            reason: "user namespace", remedy: "without --userns",
            ask: { $0.options.hasUserNamespace = true }, deny: { $0.hasUsersToGive = false }),
        Row(
            reason: "no subordinate UIDs", remedy: "/etc/subuid", ask: { $0.options.user = "1000" },
            deny: { $0.hasOtherUsers = false }),
        Row(
            reason: "Unix user who submitted it", remedy: "runs as root",
            ask: { $0.account = UnixAccount(user: 1_000, group: 1_000) },
            deny: { $0.hasUsersToGive = false }),
        Row(
            reason: "architecture aarch64, and the task's software is built for x86_64",
            remedy: "add a node with the architecture x86_64",
            ask: {
                ($0.files, $0.software) = (TaskFiles(inputs: nil), TaskSoftware())
                $0.software?.architecture = "x86_64"
            }, deny: { $0.architecture = "aarch64" }, allow: { $0.architecture = "x86_64" }),
        Row(
            reason: "it offers 4G of memory, and the task requests 64G",
            summary: "no node has 64G of memory (the most is 4G)",
            remedy: "request less with --memory", ask: { $0.resources.memoryBytes = 64 << 30 },
            deny: { $0.capacity.memoryBytes = 4 << 30 },
            allow: { $0.capacity.memoryBytes = 128 << 30 }),
        Row(
            reason: "it offers 4G of memory, and the task requests 1M more",
            summary: "no node has 4G of memory (the most is 1M less)", remedy: "--memory",
            ask: { $0.resources.memoryBytes = 4 << 30 },
            deny: { $0.capacity.memoryBytes = 4_095 << 20 },
            allow: { $0.capacity.memoryBytes = 8 << 30 }),
        Row(
            reason: "it offers 1 core, and the task requests 2.5",
            summary: "no node has 2.5 cores (the most is 1)",
            remedy: "request less with --cpus", ask: { $0.resources.cpuMillis = 2_500 },
            allow: { $0.capacity.cpuMillis = 4_000 }),
        Row(
            reason: "--no-tasks", remedy: "restart node0 without --no-tasks", ask: { _ in },
            deny: { $0.takesTasks = false }),
    ]

    private func wait(at index: Int, in cluster: FileCluster) throws -> WaitReason {
        try #require(
            try cluster.node(index) { $0.waits(at: cluster.now).wait(of: Self.task) })
    }

    private func verdicts(at index: Int, in cluster: FileCluster) throws -> [String] {
        try cluster.node(index) { $0.why(Self.task, at: cluster.now) }
            .sorted { $0.name < $1.name }.map(\.reason)
    }

    @Test func `the summary names the largest nodes first, and like ones together`() {
        let sizes: [UInt64] = [1 << 30, 1 << 30, 1 << 30, 32 << 30, 32 << 30 + 4_096]
        let nodes = sizes.enumerated().map { index, size in
            (
                name: "n\(index)",
                reasons: [Ineligibility.tooSmall(.memory, wanted: 64 << 30, offered: size)]
            )
        }
        let reason = ObstacleSummary(nodes).reason
        #expect(reason.hasPrefix("each of n3 and n4 is too small: it offers 32G of memory"))
        #expect(ObstacleSummary(nodes).commonLack == "has 64G of memory (the most is 32G)")
    }

    @Test func `a resource that no node has is named in a few words`() throws {
        let cluster = try FileCluster(3)
        var spec = FileCluster.plain()
        spec.resources.counts[ResourceCounts.gpu] = 2
        cluster.submit(1, spec)
        #expect(try wait(at: 0, in: cluster).reason == "no node has a GPU")
        #expect(try wait(at: 0, in: cluster).remedy?.hasPrefix("add a node with 2 GPUs;") == true)
        cluster.stop(2)
        cluster.run(for: .seconds(30))
        #expect(try wait(at: 0, in: cluster).reason == "no available node has a GPU")
    }

    @Test func `a full node says what is left, and what the task needs`() throws {
        let cluster = try FileCluster(1)
        var spec = FileCluster.plain()
        spec.resources = Resources(cpuMillis: 100, memoryBytes: 768 << 20)
        _ = try cluster.launch(spec, as: FileCluster.task(2))
        cluster.submit(1, spec)
        #expect(
            try verdicts(at: 0, in: cluster) == [
                "the node has no room: its tasks (1) leave 256M of memory, and the task needs 768M"
            ])
    }

    /// Node 1 dies, and comes back as node 2, with a new key and too little memory.
    @Test func `a reinstalled node is listed once, and its old self is no remedy`() throws {
        let cluster = try FileCluster(2) { index, configuration in
            if index == 1 { configuration.capacity.memoryBytes = 4 << 30 }
            if index == 2 { configuration.name = "node1" }
        }
        cluster.stop(1)
        cluster.run(for: .seconds(30))
        var spec = FileCluster.plain()
        spec.resources.memoryBytes = 2 << 30
        cluster.submit(1, spec)
        #expect(try verdicts(at: 0, in: cluster).last == "the node is dead")
        #expect(try wait(at: 0, in: cluster).remedy?.contains("start node1") == true)
        try #require(try cluster.add()?.refusal == nil)
        cluster.run(for: .seconds(5))
        #expect(try verdicts(at: 0, in: cluster).map { $0.contains("too small") } == [true, true])
        #expect(try wait(at: 0, in: cluster).remedy?.contains("start node1") == false)
    }

    @Test(arguments: rows)
    func `each node gives the true reason at once, until a node allows the task`(row: Row) throws {
        let cluster = try FileCluster(2) { $0 < 2 ? row.deny(&$1) : row.allow(&$1) }
        var spec = FileCluster.plain()
        row.ask(&spec)
        cluster.submit(1, spec)
        for index in 0..<2 {
            let wait = try wait(at: index, in: cluster)
            #expect(wait.kind == .noEligibleNode, "\(wait)")
            #expect(wait.reason.contains(row.summary ?? row.reason), "\(wait)")
            #expect(wait.remedy?.contains(row.remedy) == true, "\(wait)")
            #expect(try verdicts(at: index, in: cluster).allSatisfy { $0.contains(row.reason) })
        }
        try cluster.add()
        let doubt = try cluster.node(0) {
            $0.waits(at: cluster.now).obstacleEverywhere(to: Self.task)
        }
        #expect(doubt == nil)
        cluster.run(for: .seconds(10)) { cluster.hasStarted(1) }
        #expect(cluster.starts.map(\.node) == [2])
    }

    @Test func `every node's reasons are listed, with the easiest remedy first`() throws {
        let cluster = try FileCluster(4) { index, configuration in
            configuration.takesTasks = index != 0
            configuration.allowsHostNetwork = index >= 2
            configuration.volumesAllowed = index == 3 ? ["/srv"] : []
        }
        cluster.stop(3)
        cluster.run(for: .seconds(10))
        var spec = FileCluster.plain()
        (spec.volumes, spec.options.network) = ([Self.volume("/srv")], .host)
        cluster.submit(1, spec)
        let waits = try (0..<3).map { try wait(at: $0, in: cluster) }
        let volume = "does not allow the volume /srv (--allow-volume)"
        #expect(Set(waits).count == 1)
        #expect(
            waits[0].reason
                == "no available node can run the task (node2 \(volume); node1 \(volume), and does "
                + "not allow host networking (--allow-host-network); node0 runs no tasks: it was "
                + "started with --no-tasks)")
        let first =
            "start node3, which can run it but is dead; or restart node2 with --allow-volume"
        #expect(waits[0].remedy?.hasPrefix(first) == true)
    }

    @Test func `a peer that does not say what it allows is unknown`() throws {
        let cluster = try FileCluster(1) { index, configuration in
            if index == 1 { configuration.volumesAllowed = (0..<200).map { "/d/\($0)" } }
        }
        try cluster.add()
        cluster.run(for: .seconds(8))
        var spec = FileCluster.plain()
        spec.volumes = [Self.volume("/srv")]
        cluster.submit(1, spec)
        let wait = try wait(at: 0, in: cluster)
        let cause = "allows too many directories"
        #expect(wait.kind == .unknownEligibility && wait.reason.contains("node1 \(cause)"))
        #expect(wait.remedy?.contains("run 'client why' on node1") == true)
        #expect(try verdicts(at: 0, in: cluster)[1].hasPrefix("unknown: the node \(cause)"))
    }

    @Test(arguments: ["/", "/srv", "/srv/", "/srv/a", "/sr", "/srv/a/b/c", "/größe"])
    func `peers and the node itself agree on which paths it allows`(directory: String) throws {
        var configuration = NodeConfiguration(
            name: "a", advertise: PeerAddress(ip: [127, 0, 0, 1], port: 1), capacity: .zero)
        configuration.volumesAllowed = [directory]
        let advertised = try NodeMetadata(decoding: configuration.metadata.encoded)
        let (own, peers) = (NodeAbilities(configuration), NodeAbilities(advertised, assuming: true))
        for path in ["/", "/srv", "/srv/", "/srv/a", "/srv/ab", "/srv/a/b", "/srv2", "/größe/x"] {
            #expect(own.allows(path: path) == peers.allows(path: path), "\(path)")
        }
    }

    @Test func `the reasons of a thousand different nodes take a few lines`() {
        let labels = (0..<50).map { Ineligibility.missingLabel("label\($0)=x") }
        let nodes = (0..<1_000).map { number in
            (name: "node\(number)", reasons: [.volumeForbidden("/v/\(number)")] + labels)
        }
        let summary = ObstacleSummary(nodes)
        #expect(summary.reason.count < 1_000 && summary.reason.hasSuffix("of 996 more nodes"))
        #expect(summary.reason.contains("has 47 more obstacles"))
        #expect(summary.remedies.count == ObstacleSummary.groupsMax)
    }
}
