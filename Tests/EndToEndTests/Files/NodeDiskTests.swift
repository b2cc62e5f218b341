import Foundation
import Glibc
import TestSupport
import Testing

/// A node keeps a job's files through a power cut and a filling disk, of 360 MiB.
///
/// The scripts are the functions of `Tests/Scenarios/Disk/checks`.
@Suite(.sharesCore, .needsContainers, .needsRoot, .timeLimit(.minutes(30)))
struct NodeDiskTests {
    /// The users who run the nodes: root, and in slow tests also an unprivileged user.
    private static let owners: [TestUser.Kind?] =
        runsSlowTests && TestUser.canBeMade ? [nil, .withOthers] : [nil]

    private func play(_ checks: String..., as owner: TestUser.Kind?) async throws {
        let mount = MountPoint()
        defer { mount.remove() }
        try await Checkout.withScratchDirectory { folder in
            let user = try owner.map { try TestUser($0, in: folder) }
            try await TestCluster.run(
                of: 1, user: user,
                preparing: {
                    try mount.make(at: $0.nodes[0].dataDirectory, megabytes: 360)
                    if let user { chown($0.nodes[0].dataDirectory.path, user.id, user.id) }
                }, afterwards: { mount.remove() }
            ) { try await $0.play(checks, of: ["Home", "Disk"], ["SHARED": $0.shared.path]) }
        }
    }

    @Test(arguments: owners)
    func `the task that grows is stopped, and loses as little as it can`(owner: TestUser.Kind?)
        async throws
    {
        try await play(
            "spares_a_task_that_only_computes", "keeps_the_metrics_and_most_checkpoints", as: owner)
    }

    @Test(arguments: owners)
    func `results outside the project outlast a full disk`(owner: TestUser.Kind?) async throws {
        try await play("keeps_results_outside_the_project", as: owner)
    }

    @Test(.slow, arguments: owners)
    func `a follower costs no task and no file`(owner: TestUser.Kind?) async throws {
        try await play(
            "follows_a_task_that_rewrites_a_file", "keeps_what_a_follower_has_fetched", as: owner)
    }

    @Test(.slow, arguments: owners)
    func `a task that saves by rename is spared, and a second attempt has room`(
        owner: TestUser.Kind?
    ) async throws {
        try await play(
            "spares_a_task_that_saves_by_rename", "gives_a_second_attempt_the_room_of_the_first",
            as: owner)
    }

    @Test(arguments: owners)
    func `fetched results go before a task is stopped`(owner: TestUser.Kind?) async throws {
        try await play("gives_fetched_results_to_a_writer", as: owner)
    }

    /// The copy of a loop device's image has what the file system has written, but not its cache.
    @Test(
        .enabled(if: access("/dev/loop-control", W_OK) == 0, "this needs a loop device"),
        .needs("python3"), arguments: owners)
    func `what a program has synced survives a power cut`(owner: TestUser.Kind?) async throws {
        try await Checkout.withScratchDirectory { folder in
            let user = try owner.map { try TestUser($0, in: folder) }
            let (image, boot) = ("\(folder.path)/image", "\(folder.path)/boot")
            let reboots =
                #"[ ! -e "$0" ] || mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@""#
            let mount = MountPoint()
            defer { mount.remove() }
            try await TestCluster.run(
                of: 1, options: TestCluster.shortLease,
                entrance: [
                    "/usr/bin/unshare", "--mount", "--propagation", "slave", "sh", "-c", reboots,
                    boot,
                ], user: user,
                preparing: {
                    try await Self.shell(#"truncate -s 360M "$0"; mkfs.ext4 -q "$0""#, image)
                    try await mount.attach(image, at: $0.nodes[0].dataDirectory)
                    if let user { chown($0.nodes[0].dataDirectory.path, user.id, user.id) }
                }, afterwards: { mount.remove() }
            ) { cluster in
                let node = cluster.nodes[0]
                try await cluster.play(["saves_before_a_power_cut"], of: ["Home", "Disk"])
                await node.kill()
                try await Self.shell(
                    #"until cmp -s "$0" "$0.cut"; do cp "$0" "$0.cut"; done"#, image)
                try await node.purge()
                mount.remove()
                try await mount.attach("\(image).cut", at: node.dataDirectory)
                try Data("\(UUID().uuidString.lowercased())\n".utf8).write(to: URL(filePath: boot))
                try await node.start(["start"])
                try await UserShell(
                    folder: cluster.folder.appendingPathComponent("saves_before_a_power_cut"),
                    node: node
                )
                .run(
                    #"""
                    for name in Home Disk; do . "$OWN/../scripts/$name/checks"; done
                    unset XDG_CACHE_HOME XDG_STATE_HOME; export HOME="$OWN/home"; cd ~/code/one; recovers_from_a_power_cut
                    """#)
            }
        }
    }

    private static func shell(_ script: String, _ arguments: String...) async throws {
        let result = try await Program.run(
            "/bin/sh", ["-ec", "PATH=$PATH:/usr/sbin; \(script)"] + arguments)
        try #require(result.code == 0, "\(script): \(result.errors)")
    }
}
