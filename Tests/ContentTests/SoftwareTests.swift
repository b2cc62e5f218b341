import Gossip
import Model
import NodeInspection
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

/// A task's installed software folders are sent like inputs, and the task runs only on nodes where
/// they work.
@Suite struct SoftwareTests {
    enum Shape: CaseIterable { case task, array, schedule }

    private static let python = "/usr/bin/python3.11"
    private static let folder = FileCluster.tree(7)

    private func spec(
        _ shape: Shape = .task, needing files: [String] = [python], on node: Int? = nil
    )
        -> TaskSpec
    {
        var spec =
            shape == .schedule ? FileCluster.scheduled(on: node) : FileCluster.plain(on: node)
        if shape == .array { spec.array = ArraySpec(indices: MemberIndices(1...2)) }
        var software = TaskSoftware()
        software.folders = [TaskSoftware.Folder(path: "/home/ann/env", tree: Self.folder)]
        software.systemFiles = files
        (spec.files, spec.software) = (TaskFiles(inputs: nil), software)
        return spec
    }

    private func cluster(_ count: Int) throws -> FileCluster {
        let cluster = try FileCluster(count)
        cluster.put(Self.folder, on: 0)
        return cluster
    }

    private func wait(at index: Int, in cluster: FileCluster) throws -> WaitReason? {
        try cluster.node(index) {
            $0.waits(at: cluster.now).obstacleEverywhere(to: FileCluster.task(1))
        }
    }

    private func announced(by index: Int, in cluster: FileCluster) throws -> NodeMetadata {
        try #require(try cluster.node(index) { $0.membership.member($0.id)?.metadata })
    }

    @Test(arguments: Shape.allCases)
    func `a task waits for a missing system file, and every node says why`(
        shape: Shape
    ) throws {
        let cluster = try cluster(3)
        if shape == .schedule { cluster.add(spec(shape)) } else { cluster.submit(1, spec(shape)) }
        cluster.report(for: shape == .schedule ? 70 : 4)
        for index in 0..<3 {
            let wait = try #require(try wait(at: index, in: cluster))
            #expect(wait.kind == .noEligibleNode)
            #expect(wait.reason.contains("no node has \(Self.python)"))
            #expect(wait.remedy?.contains("uv venv --managed-python -p 3.11 ") == true)
        }
        #expect(cluster.machines.allSatisfy { $0.commands.isEmpty })
        #expect(try cluster.node(0) { $0.table.records.allSatisfy(\.attempts.isEmpty) })

        cluster[2].systemFiles = [Self.python]
        cluster.report(for: 10)
        let start = try #require(cluster.starts.first)
        #expect(cluster.starts.allSatisfy { $0.node == 2 })
        #expect(cluster.createdSpec(of: start.id.task)?.software == spec().software)
        #expect(cluster[2].trees.contains(Self.folder.digest))
        #expect(try announced(by: 2, in: cluster).report?.missingFiles == [])
    }

    @Test func `a node that has the files starts it without a report, and nothing is announced`()
        throws
    {
        let cluster = try cluster(2)
        cluster[1].systemFiles = [Self.python]
        #expect(try cluster.launch(spec(), as: FileCluster.task(1)).node == 1)
        cluster.report(for: 2)
        #expect(try announced(by: 0, in: cluster).report?.missingFiles == [])
    }

    @Test func `a removed file makes a node ineligible, and a restart forgets no task`() throws {
        let cluster = try cluster(1)
        cluster[0].systemFiles = [Self.python]
        var large = FileCluster.plain()
        large.resources.cpuMillis = 1_000
        let first = try cluster.launch(large, as: FileCluster.task(2))
        cluster.submit(1, spec())
        cluster[0].systemFiles = []
        cluster.report(for: 2)
        cluster.tell(0, .container(first.id, .exited(ExitStatus(code: 0))))
        cluster.store(AttemptOutputs(), of: first.id, on: 0)
        cluster.report(for: 4)
        #expect(cluster.state(2) == .complete && !cluster.hasStarted(1))
        cluster[0].systemFiles = [Self.python]
        try cluster.start(0)
        cluster.report(for: 20)
        #expect(cluster.hasStarted(1))
    }

    @Test func `another root file system brings its own files`() throws {
        let cluster = try FileCluster(1) { $1.volumesAllowed = ["/roots"] }
        cluster.put(Self.folder, on: 0)
        var spec = spec()
        spec.rootfs = .directory("/roots/a")
        #expect(try cluster.launch(spec, as: FileCluster.task(1)).node == 0)
    }

    @Test(arguments: [0, 400])
    func `peers learn each task's first missing file, if the metadata has room`(labelSize: Int)
        throws
    {
        let label = "a=" + String(repeating: "x", count: labelSize / 2)
        let cluster = try FileCluster(2) { $1.labels = [label, label] }
        cluster.put(Self.folder, on: 0)
        cluster.submit(2, spec(needing: (0..<TaskSoftware.countMax).map { "/usr/a\($0)" }))
        cluster.submit(1, spec(needing: ["/usr/z"]))
        // Wait for a second announcement: the first may list only one task's missing files, and
        // announcements are rate-limited.
        cluster.report(for: 8)
        let metadata = try announced(by: 1, in: cluster)
        let count = metadata.report?.missingFiles.count ?? 0
        #expect(
            metadata.isWithinBounds && (count == NodeReport.missingFilesMax) == (labelSize == 0))
        #expect(try wait(at: 0, in: cluster)?.reason.contains("no node has /usr/z") == true)
    }

    @Test func `checks stay bounded while the driver does not answer`() throws {
        let cluster = try cluster(1)
        cluster.insert(1...300, at: 0) { spec(needing: ["/usr/\($0)"]) }
        let records = try cluster.node(0) { Array($0.table.records) }
        var files = SystemFiles(takesTasks: true, restored: [TaskRecord]())
        var questions = 0
        for record in records {
            questions += files.taskChanged(record.id, record).count
            questions += files.taskChanged(record.id, nil).count + files.recheck().count
            #expect(files.queue.count <= SystemFiles.dueSlack)
        }
        #expect(records.count == 300 && questions == 1)
    }

    @Test func `a task's folders are copied before the reply, pinned, and reported if lost`()
        throws
    {
        let cluster = try cluster(3)
        let spec = spec(needing: [], on: 3)
        let reply = cluster.reply(0, .submit(spec, id: FileCluster.task(1), ack: .copies(2)))
        #expect(reply?.copies == 2 && cluster.holders(of: Self.folder).count == 2)
        #expect(
            try cluster.node(2) { $0.content.trees.index[Self.folder.digest]?.isPinned } == true)
        for machine in cluster.machines { machine.trees = [] }
        try cluster.add()
        cluster.run(for: .seconds(10))
        let wait = try cluster.node(1) {
            $0.waits(at: cluster.now).wait(of: FileCluster.task(1))
        }
        #expect(wait?.kind == .fetch && wait?.reason.contains("the folder /home/ann/env") == true)
    }

    @Test func `a task is refused without its tree or files`() throws {
        let cluster = try FileCluster(1)
        #expect(cluster.submit(1, spec())?.refusal == .noSuchTree)
        cluster.put(Self.folder, on: 0)
        var bare = spec()
        bare.files = nil
        #expect(cluster.submit(1, bare)?.refusal?.message.contains("needs files") == true)
    }
}
