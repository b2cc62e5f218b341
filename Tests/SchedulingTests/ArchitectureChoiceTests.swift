import Gossip
import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Table

/// Where tasks run in a cluster whose nodes 0 and 1 are x86-64, and whose others are arm64.
@Suite struct ArchitectureChoiceTests {
    struct Row: CustomTestStringConvertible, Sendable {
        let testDescription: String
        let expected: Set<Architecture>
        let change: @Sendable (inout TaskSpec) -> Void

        init(
            _ name: String, _ expected: Set<Architecture>,
            _ change: @escaping @Sendable (inout TaskSpec) -> Void
        ) {
            (testDescription, self.expected, self.change) = (name, expected, change)
        }
    }

    private static let volume = VolumeMount(source: "/data", target: "/data", isReadOnly: true)

    private func cluster(arm64 count: Int = 2) throws -> FileCluster {
        try FileCluster(2 + count) { index, configuration in
            configuration.architecture = index < 2 ? "x86_64" : "aarch64"
            (configuration.volumesAllowed, configuration.allowsHostNetwork) = (["/data"], true)
            if index >= 2 { configuration.labels += ["card=big"] }
        }
    }

    private func withFiles(_ change: (inout TaskSpec) -> Void = { _ in }) -> TaskSpec {
        var spec = FileCluster.plain()
        (spec.files, spec.resources.cpuMillis) = (TaskFiles(inputs: nil), 1_000)
        change(&spec)
        return spec
    }

    private func used(_ cluster: FileCluster) -> Set<Architecture> {
        Set(cluster.starts.map { $0.node < 2 ? .amd64 : .arm64 })
    }

    private func reason(_ number: UInt64, of node: Int, in cluster: FileCluster) throws -> String? {
        try cluster.node(0) { $0.why(FileCluster.task(number), at: cluster.now) }
            .first { $0.name == "node\(node)" }?.reason
    }

    @Test(arguments: [
        Row("no files", [.amd64, .arm64]) { $0.files = nil },
        Row("no files, --arch", [.arm64]) {
            ($0.files, $0.askedArchitecture) = (nil, .only(.arm64))
        },
        Row("files", [.amd64]) { _ in },
        Row("a volume", [.amd64]) { ($0.files, $0.volumes) = (nil, [volume]) },
        Row("files from arm64", [.arm64]) { $0.localArchitecture = .arm64 },
        Row("programs for arm64", [.arm64]) { $0.programArchitecture = .only(.arm64) },
        Row("programs for x86-64 from arm64", [.amd64]) {
            ($0.localArchitecture, $0.programArchitecture) = (.arm64, .only(.amd64))
        },
        Row("programs, --arch", [.amd64]) {
            ($0.programArchitecture, $0.askedArchitecture) = (.only(.arm64), .only(.amd64))
        },
        Row("--arch any", [.amd64, .arm64]) { $0.askedArchitecture = .any },
        Row("what only arm64 has", [.arm64]) { $0.constraints = ["card=big"] },
        Row("the same, with programs for x86-64", []) {
            ($0.constraints, $0.programArchitecture) = (["card=big"], .only(.amd64))
        },
        Row("the same, with a volume", []) {
            ($0.constraints, $0.volumes) = (["card=big"], [volume])
        },
        Row("the same, with a volume and --arch any", [.arm64]) {
            ($0.constraints, $0.volumes, $0.askedArchitecture) = (["card=big"], [volume], .any)
        },
    ])
    func `four tasks that fill a node each use these architectures`(row: Row) throws {
        let cluster = try cluster()
        for number in 1...4 as ClosedRange<UInt64> {
            try #require(cluster.submit(number, withFiles(row.change))?.refusal == nil)
        }
        cluster.pass(20)
        #expect(used(cluster) == row.expected)
    }

    @Test(arguments: [(nil, "x86_64"), (.any, "aarch64")] as [(ArchitectureChoice?, String)])
    func `inputs go to the other architecture only if a client has searched them`(
        programs: ArchitectureChoice?, expected: String
    ) throws {
        let cluster = try cluster()
        var spec = FileCluster.spec(inputs: FileCluster.tree(9))
        (spec.constraints, spec.programArchitecture) = (["card=big"], programs)
        cluster.put(FileCluster.tree(9), on: 0)
        cluster.submit(1, spec)
        let stored = try cluster.node(0) { $0.spec(of: FileCluster.task(1)) }
        #expect(stored?.requiredArchitecture == expected)
    }

    @Test func `a task waits for its architecture while those nodes are down, and why says so`()
        throws
    {
        let cluster = try cluster(arm64: 1)
        cluster.stop(2)
        cluster.pass(30)
        cluster.submit(1, withFiles { $0.localArchitecture = .arm64 })
        cluster.pass(10)
        #expect(cluster.starts.isEmpty)
        #expect(
            try reason(1, of: 1, in: cluster)?.contains(
                "architecture x86_64, and the task stays on aarch64") == true)
    }

    @Test func `programs and a submitter of an architecture that no node has bind nothing`() throws
    {
        let cluster = try cluster(arm64: 0)
        cluster.submit(
            1,
            withFiles { ($0.programArchitecture, $0.localArchitecture) = (.only(.arm64), .arm64) })
        cluster.pass(5)
        #expect(used(cluster) == [.amd64])
    }

    @Test func `a step that takes files follows its parent`() throws {
        let cluster = try cluster()
        cluster.submit(1, withFiles { $0.askedArchitecture = .only(.arm64) })
        var parent = Dependency(on: FileCluster.task(1), .success)
        parent.upload = ""
        cluster.submit(2, withFiles { $0.dependencies = [parent] })
        cluster.pass(5)
        try cluster.finish(FileCluster.task(1))
        cluster.pass(10) { cluster.hasStarted(2) }
        #expect(cluster.starts.count == 2 && used(cluster) == [.arm64])
    }

    @Test func `a step waits if its parent's architecture cannot run it, and why says so`() throws {
        let cluster = try cluster()
        cluster.submit(1, withFiles())
        var parent = Dependency(on: FileCluster.task(1), .success)
        parent.upload = ""
        cluster.submit(
            2, withFiles { ($0.dependencies, $0.constraints) = ([parent], ["card=big"]) })
        cluster.pass(5)
        try cluster.finish(FileCluster.task(1))
        cluster.pass(10)
        #expect(!cluster.hasStarted(2))
        #expect(try reason(2, of: 2, in: cluster)?.contains("the task stays on x86_64") == true)
    }

    @Test func `a step whose parents or programs differ has to choose`() throws {
        let cluster = try cluster()
        cluster.submit(1, withFiles { $0.askedArchitecture = .only(.arm64) })
        cluster.submit(2, withFiles())
        let parents = [1, 2].map { (number: UInt64) in
            var parent = Dependency(on: FileCluster.task(number), .success)
            parent.upload = ""
            return parent
        }
        let steps = [
            withFiles { $0.dependencies = parents },
            withFiles { ($0.dependencies, $0.programArchitecture) = ([parents[0]], .only(.amd64)) },
        ]
        for (number, var step) in zip(UInt64(3)..., steps) {
            let refusal = cluster.submit(number, step)?.refusal
            #expect(refusal?.message.contains("choose one with --arch") == true)
            step.askedArchitecture = .only(.arm64)
            #expect(cluster.submit(number, step)?.refusal == nil)
        }
    }

    @Test(arguments: [(2, [.amd64]), (3, [.arm64]), (4, [])] as [(Int, Set<Architecture>)])
    func `all ranks get an architecture that has enough nodes`(
        count: Int, expected: Set<Architecture>
    ) throws {
        let cluster = try cluster(arm64: 3)
        var spec = FileCluster.ranked(count)
        spec.askedArchitecture = .any
        try #require(cluster.submit(1, spec)?.refusal == nil)
        cluster.pass(30)
        #expect(used(cluster) == expected)
    }

    @Test func `an image runs on its own architecture, by what every node has learned`() throws {
        let cluster = try cluster()
        let (name, digest) = (try #require(ImageName("tools:1")), FileCluster.tree(9).digest)
        _ = cluster.reply(2, .nameImage(name, digest, sizeBytes: 1, architecture: .arm64))
        cluster.pass(2)
        for index in 0..<4 { cluster.tell(index, .image(.stock(digest, .complete))) }
        var spec = FileCluster.plain()
        (spec.rootfs, spec.resources.cpuMillis) = (.image(name, nil), 1_000)
        for number in 1...3 as ClosedRange<UInt64> { cluster.submit(number, spec) }
        cluster.pass(2)
        let claims = try (0..<4).map {
            try cluster.node($0) { $0.executor.supervisor.claims().count }
        }
        #expect(claims == [0, 0, 1, 1])
        let reasons = try (1...3).compactMap { try reason($0, of: 1, in: cluster) }
        #expect(reasons.joined().contains("the image tools:1 is built for aarch64"))
        spec.askedArchitecture = .only(.amd64)
        #expect(
            cluster.submit(4, spec)?.refusal?.message.contains("image pull --arch x86_64") == true)
    }
}
