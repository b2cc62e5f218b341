import Foundation
import TestSupport
import Testing

/// A data set is sent once, and then used by name.
///
/// The scripts are the functions of `Tests/Scenarios/Data/checks`.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct DataSetTests {
    private static let tasks = ["runs_on_a_set", "leaves_local_data_at_home", "keeps_versions"]
    private static let transfers = [
        "gets_a_set", "refuses_before_an_upload", "says_what_it_leaves_out",
        "keeps_logins_at_home", "refuses_private_files", "refuses_a_growing_file",
    ]

    @Test(.needs("git"), .needs("strace")) func `sets are stored on two nodes, and used on any`()
        async throws
    {
        try await TestCluster.run(of: 3) {
            try await $0.play(Self.tasks + Self.transfers, of: ["Home", "Data"])
        }
    }

    @Test(.slow) func `jobs get sets, and slow ways to use data are pointed out`() async throws {
        let checks = ["gives_a_job_its_sets", "names_a_needless_copy", "advises_a_set_once"]
        try await TestCluster.run(of: 1) { try await $0.play(checks, of: ["Home", "Data"]) }
    }

    @Test(.slow, .needsRoot) func `caches and removed sets make way for a set`() async throws {
        let mount = MountPoint()
        defer { mount.remove() }
        try await TestCluster.run(
            of: 1, options: TestCluster.shortLease,
            preparing: { try mount.make(at: $0.nodes[0].dataDirectory, megabytes: 600) },
            afterwards: { mount.remove() }
        ) { try await $0.play(["uses_a_small_disk"], of: ["Home", "Data"]) }
    }

    @Test(.slow, .needsRoot) func `a removed set makes way on the second node too`() async throws {
        let mounts = [MountPoint(), MountPoint()]
        let unmount: @Sendable () -> Void = { for mount in mounts { mount.remove() } }
        defer { unmount() }
        try await TestCluster.run(
            of: 2, options: TestCluster.shortLease,
            preparing: {
                for (mount, node) in zip(mounts, $0.nodes) {
                    try mount.make(at: node.dataDirectory, megabytes: 600)
                }
            },
            afterwards: { unmount() }
        ) { try await $0.play(["replaces_a_set_on_small_disks"], of: ["Home", "Data"]) }
    }

    @Test(.needsRoot) func `tasks go to the one node that has the folder of a volume`() async throws
    {
        let mountsScans = """
            case "$*" in */node2*) for word; do case $word in */magpie-test-*/shared)
                mount -t tmpfs none "$word" && mkdir "$word/scans" && echo seen >"$word/scans/one"
            esac; done; esac; exec "$@"
            """
        let entrance = ["/usr/bin/unshare", "--mount", "sh", "-c", mountsScans, "sh"]
        try await TestCluster.run(of: 3, entrance: entrance) {
            try await $0.play(["finds_a_volume"], of: ["Home", "Data"], ["SHARED": $0.shared.path])
        }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle), arguments: TestUser.Kind.allCases)
    func `tasks use sets on a rootless node`(kind: TestUser.Kind) async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(of: 1, user: try TestUser(kind, in: folder)) {
                try await $0.play(Self.tasks, of: ["Home", "Data"])
            }
        }
    }
}
