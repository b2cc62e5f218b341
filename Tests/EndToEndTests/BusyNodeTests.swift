import AsyncHTTPClient
import Foundation
import Glibc
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

/// Tests the safeguards that let a node keep its lease while its tasks saturate the machine.
///
/// These tests create no real load, so others can run beside them. `Scripts/trials/load` does load
/// a machine.
@Suite(.needsCore, .needsContainers, .timeLimit(.minutes(30)))
struct BusyNodeTests {
    @Test(.slow, .enabled(if: access("/dev/loop-control", W_OK) == 0, "this needs a loop device"))
    func `tasks keep running while all disks and logs hang for longer than a lease`() async throws {
        try await Checkout.withScratchDirectory { scratch in
            let disk = scratch.path + "/disk"
            // Unmounting also frees the loop device.
            defer { umount2(disk, Int32(MNT_DETACH)) }
            try await TestCluster.run(
                of: 4, options: TestCluster.shortLease, ownOptions: [0: ["--label", "first=yes"]],
                preparing: { try await move($0, to: disk) },
                { try await freeze(disk, under: $0) })
        }
    }

    /// Puts the nodes' data directories and logs on a file system of their own.
    private func move(_ cluster: TestCluster, to disk: String) async throws {
        let script = """
            truncate -s 1G "$1.image" && mkfs.ext4 -q -E lazy_journal_init "$1.image" &&
                mkdir "$1" && mount -o loop,noinit_itable "$1.image" "$1" || exit
            for node in node1 node2 node3 node4; do
                mkdir -m 700 "$1/$node" && ln -s "$1/$node" "$1/$node.log" "$2" || exit
            done
            """
        let made = try await Program.run(
            "/bin/sh", ["-c", script, "sh", disk, cluster.folder.path])
        try #require(made.code == 0, "\(made.errors)")
    }

    private func freeze(_ disk: String, under cluster: TestCluster) async throws {
        let first = cluster.nodes[0]
        var voters: [String] = []
        try await eventually("three nodes vote") {
            voters = try await cluster.members(seenBy: first).filter(\.voter).map(\.name)
            return voters.count == 3
        }
        let other = try #require(cluster.nodes.first { !voters.contains($0.name) })
        let run = try await first.client("run", "-d", "--constraint", "first=yes", "sleep", "1000")
        try #require(run.code == 0 && other !== first, "\(run.errors)")
        try await eventually("the task runs") {
            try await cluster.tasks(seenBy: first).first?.state == "running"
        }
        // The script thaws the disk by itself if this process dies.
        let script = """
            fsfreeze -f "$1" && touch "$1.frozen" || exit
            for _ in $(seq 3000); do [ -e "$1.frozen" ] && sleep 0.1; done
            fsfreeze -u "$1"
            """
        let freezer = Task { try await Program.run("/bin/sh", ["-c", script, "sh", disk]) }
        try await eventually("the disk is frozen") { access(disk + ".frozen", F_OK) == 0 }
        // Cause writes to the frozen disk: the voters must store the new task's claim, and the
        // stopped node's peers log its silence.
        async let submission = first.client("run", "-d", "true")
        await other.signal(SIGSTOP)
        let renewing = Task {
            let before = try await renewals(of: first)
            try await eventually("renewals go on", within: .seconds(240)) {
                try await renewals(of: first) >= before + 7
            }
        }
        let result = await renewing.result
        let wasFrozenThroughout = unlink(disk + ".frozen") == 0
        await other.signal(SIGCONT)
        #expect(try await freezer.value.code == 0 && wasFrozenThroughout)
        _ = try await submission
        try result.get()
        try await eventually("work starts again") {
            try await cluster.tasks(seenBy: first).last?.state == "complete"
        }
        let task = try #require(try await cluster.tasks(seenBy: first).first)
        #expect(task.state == "running" && task.attempt == 1)
    }

    /// How often a node has renewed its lease; a lease lasts four renewal intervals.
    private func renewals(of node: TestNode) async throws -> Int {
        let url = URL(httpURLWithSocketPath: node.dataDirectory.path + "/api.sock", uri: "/metrics")
        var request = HTTPClientRequest(url: url?.absoluteString ?? "")
        request.headers.add(name: "host", value: "localhost")
        let response = try await HTTPClient.shared.execute(request, timeout: .minutes(1))
        let text = String(buffer: try await response.body.collect(upTo: 1 << 20))
        let match = text.firstMatch(of: /\nmagpie_leases_extended_total (\d+)/)
        return try #require(match.flatMap { Int($0.1) })
    }

    @Test(
        .enabled(
            if: getpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0) == 0,
            "the tests run with nice"))
    func `the event loop and the guard get priority, and tasks don't inherit it`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            // Print the nice values of the container's process 1 and of the task, then the task's
            // locked memory. Process 1 is the guard's child, so it has the guard's priority.
            let script =
                "cut -d' ' -f19 /proc/1/stat; nice; awk '/VmLck/ {print $2}' /proc/$$/status"
            let task = try await node.client("run", "sh", "-c", script)
            #expect(task.output == "-10\n0\n0\n", "\(task.errors)")
            let daemon = "/proc/\(try #require(await node.processID))"
            let threads = try await Program.run(
                "/bin/sh", ["-c", "sed 's/.*) //' \(daemon)/task/*/stat | cut -d' ' -f17"])
            // Five threads have raised priority: the event loop, and the watchers of memory, memory
            // peaks, disk and process IDs.
            #expect(threads.output.split(separator: "\n").count { $0 == "-10" } == 5)
            let memory = try String(contentsOfFile: daemon + "/smaps_rollup", encoding: .utf8)
            #expect(memory.contains(/Locked: +[1-9]/), "\(memory)")
        }
    }

    @Test(.skipped(for: TestUser.obstacle))
    func `without cgroups, tasks and exec sessions yield to the daemon`() async throws {
        try await Checkout.withScratchDirectory { scratch in
            try await TestCluster.run(of: 1, user: try TestUser(.alone, in: scratch)) { cluster in
                let node = cluster.nodes[0]
                let wanted =
                    "\(min(getpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0) + 10, 19))\n"
                let id = try await node.client("run", "-d", "sh", "-c", "nice; sleep 1000").output
                    .trimmingCharacters(in: .newlines)
                try await eventually("the task shows its nice value") {
                    try await node.client("logs", id).output == wanted
                }
                #expect(try await node.client("exec", id, "nice").output == wanted)
            }
        }
    }
}
