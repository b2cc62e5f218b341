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

/// Ownership of image names, file trees and bulk-canceled tasks.
@Suite struct OwnerTests {
    private func name(
        _ text: String, _ content: UInt8?, by user: String?, on node: Int, _ cluster: FileCluster
    ) throws -> Refusal.Code? {
        let request = NodeRequest.nameImage(
            try #require(ImageName(text)), content.map { ImageBench.digest([$0]) }, sizeBytes: 1,
            by: user.map { CatalogAuthor(name: $0, isRestricted: $0 != "admin") })
        return try #require(cluster.reply(node, request)).refusal?.code
    }

    private func owners(_ cluster: FileCluster) throws -> [String?] {
        try (0..<3).map { try cluster.node($0) { $0.imageNames.first?.entry.owner } }
    }

    @Test func `an image name keeps its owner across nodes and restarts`() throws {
        let cluster = try FileCluster(3)
        cluster.stop(1)
        #expect(try name("tool", 1, by: "alice", on: 0, cluster) == nil)
        cluster.stop(0)
        // Node 1 learns the image name and its owner from node 2.
        try cluster.start(1)
        cluster.run(for: .seconds(30))
        #expect(try cluster.node(1) { $0.imageNames.map(\.entry.owner) } == ["alice"])
        try cluster.start(0)
        cluster.run(for: .seconds(60))
        #expect(try owners(cluster) == ["alice", "alice", "alice"])
        for (text, content) in [("tool", 2), ("docker.io/library/tool", 2), ("tool", UInt8?.none)] {
            #expect(try name(text, content, by: "bob", on: 1, cluster) == .conflict)
        }
        #expect(try name("tool", 1, by: "bob", on: 1, cluster) == nil)
        #expect(try owners(cluster) == ["alice", "alice", "alice"])
        #expect(try name("tool", 2, by: "alice", on: 1, cluster) == nil)
        #expect(try name("tool", 3, by: "admin", on: 1, cluster) == nil)
        #expect(try name("tool", nil, by: "alice", on: 1, cluster) == .conflict)
        // A name that is reassigned without an author loses its owner, even after a restart.
        cluster.run(for: .seconds(1))
        #expect(try name("tool", 4, by: nil, on: 2, cluster) == nil)
        cluster.run(for: .seconds(1))
        cluster.stop(1)
        try cluster.start(1)
        #expect(try owners(cluster) == [nil, nil, nil])
    }

    @Test func `one user cannot use up the catalog`() throws {
        var catalog = ImageCatalog()
        var entry = ImageEntry(digest: nil, sizeBytes: 0, stamp: 1, node: .none)
        entry.owner = "alice"
        let names = (0...CatalogAuthor.namesMax).compactMap { ImageName("tool:\($0)") }
        func isRefused(_ index: Int, _ user: String) -> Bool {
            catalog.refusal(
                ofChanging: names[index], by: CatalogAuthor(name: user, isRestricted: true)) != nil
        }
        for name in names.dropFirst(2) { _ = catalog.join(.init(name: name, entry: entry)) }
        #expect(!isRefused(1, "alice"))
        _ = catalog.join(.init(name: names[1], entry: entry))
        #expect(isRefused(0, "alice") && !isRefused(1, "alice") && !isRefused(0, "bob"))
    }

    @Test func `a task's outputs are its submitter's, and an older node's task can be repeated`()
        throws
    {
        let cluster = try FileCluster(2)
        var spec = FileCluster.spec()
        spec.submitter = "alice"
        cluster.submit(1, spec)
        cluster.run(for: .seconds(5))
        var outputs = AttemptOutputs()
        outputs.files = FileCluster.tree(1)
        try cluster.finish(FileCluster.task(1), outputs)
        cluster.run(for: .seconds(5))
        let users = try cluster.node(1) { node in
            ["alice", "bob"].filter { node.isTree(FileCluster.tree(1).digest, namedBy: $0) }
        }
        #expect(users == ["alice"])
        cluster.submit(2, FileCluster.spec())
        #expect(try #require(cluster.submit(2, spec, at: 1)).refusal == nil)
        #expect(try cluster.status(FileCluster.task(2), at: 1).spec.submitter == nil)
    }

    @Test func `a bulk cancel by submitter neither cancels nor holds back others' tasks`() throws {
        let cluster = try FileCluster(2)
        func spec(_ number: UInt64) -> TaskSpec {
            var spec = FileCluster.plain(on: number > 2 ? 7 : 1)
            spec.submitter = number % 2 == 1 ? "alice" : "bob"
            return spec
        }
        cluster.insert(3...4, at: 0, spec)
        _ = cluster.ask(0, .cancelMatching(TaskFilter(), submitter: "alice"))
        cluster.run(for: .milliseconds(100))
        #expect(cluster.state(3) == .canceled && cluster.state(4) == .queued)
        // Node 1 still starts no task that the bulk cancel may match. Add one task for alice and
        // one for bob, with IDs that predate the cancel.
        cluster.insert(1...2, at: 1, spec)
        cluster.run(for: .seconds(2))
        #expect(!cluster.hasStarted(1) && cluster.hasStarted(2))
    }
}
