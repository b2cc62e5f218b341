import Foundation
import TestSupport
import Testing

/// The environment inside the ranks of a task; the scripts are in `Tests/Scenarios/Ranks`.
@Suite(.needsCore, .serialized, .timeLimit(.minutes(30)), .needsContainers)
struct LauncherTests {
    private let folder = FileManager.default.temporaryDirectory
        .appendingPathComponent("magpie-ranks-\(UUID().uuidString.prefix(8))")

    private static let needsOpenMPI = ConditionTrait.enabled(
        if: FileManager.default.fileExists(atPath: "/usr/bin/mpicc.openmpi"),
        "needs openmpi-bin and libopenmpi-dev")

    @Test func `a launcher reaches its own ranks and no other host, also after a restart`()
        async throws
    {
        try await run { cluster in
            try await check(cluster, "variables")
            try await check(cluster, "checkpoint")
            try await check(cluster, "helper", "--user", "nobody")
            try await check(cluster, "crowd")
            try await check(cluster, "before_restart")
            for node in cluster.nodes {
                await node.stop()
                try await node.start(["start"])
            }
            try await check(cluster, "after_restart")
        }
    }

    @Test(needsOpenMPI)
    func `mpirun and srun start processes on all nodes`() async throws {
        try await run { cluster in
            try await check(cluster, "mpi")
            try await check(cluster, "slurm")
            try await check(cluster, "restricted")
        }
    }

    @Test(
        .slow,
        .enabled(
            if: FileManager.default.fileExists(atPath: "/usr/bin/mpirun.openmpi"),
            "needs openmpi-bin"), arguments: [false] + (TestUser.canBeMade ? [true] : []))
    func `mpirun's workers have their grace period on all nodes`(isRootless: Bool) async throws {
        try await run(count: 2, isRootless: isRootless) { try await check($0, "grace") }
    }

    @Test(.slow) func `the checkpoint of several ranks is what a shared disk would hold`()
        async throws
    {
        try await run { cluster in
            try await execute("checkpoints", ["stories"], through: cluster.nodes[0])
        }
    }

    @Test(.slow, needsOpenMPI)
    func `an MPI program ends with the undisturbed result after drains and a lost node`()
        async throws
    {
        try await run { cluster in
            let name = try await execute("checkpoints", ["before_loss"], through: cluster.nodes[0])
            let lost = try #require(cluster.nodes.first { "\($0.name)\n" == name })
            await lost.kill()
            try await lost.purge()
            let other = try #require(cluster.nodes.first { $0.name != lost.name })
            try await execute("checkpoints", ["after_loss"], through: other)
        }
    }

    @Test(.skipped(for: TestUser.obstacle))
    func `the helper works on rootless nodes`() async throws {
        try await run(count: 2, isRootless: true) { cluster in
            try await check(cluster, "helper")
            try await check(cluster, "job_with_client")
        }
    }

    private func run(
        count: Int = 3, isRootless: Bool = false, _ body: (TestCluster) async throws -> Void
    ) async throws {
        let shared = folder.appendingPathComponent("shared")
        try FileManager.default.createDirectory(at: shared, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let user = isRootless ? try TestUser(.alone, in: folder) : nil
        let options = [
            "--allow-host-network", "--shared-dir", shared.path, "--cpus", "4",
        ]
        let socket = ["--user-group", "0", "--user-socket", "\(folder.path)/users.sock"]
        let network = try await TestNetwork.make(of: count)
        do {
            try await TestCluster.run(
                of: count, options: options, ownOptions: isRootless ? [:] : [0: socket],
                network: network, user: user, body)
        } catch {
            await network.remove()
            throw error
        }
        await network.remove()
    }

    private func check(_ cluster: TestCluster, _ words: String...) async throws {
        try await execute("checks", words, through: cluster.nodes[0])
    }

    /// Runs a script of `Tests/Scenarios/Ranks` in the shared folder, and returns its output.
    @discardableResult
    private func execute(_ script: String, _ words: [String], through node: TestNode)
        async throws -> String
    {
        var environment = node.environment
        environment["PATH"] = "\(Program.folder.path):/usr/bin:/bin"
        environment["XDG_CACHE_HOME"] = "\(folder.path)/cache"
        let result = try await Program.run(
            "/usr/bin/env",
            ["-C", "\(folder.path)/shared", Checkout.path("Tests/Scenarios/Ranks/\(script)")]
                + words,
            environment: environment)
        try #require(result.code == 0, "\(words): \(result.output)\(result.errors)")
        return result.output
    }
}
