import Foundation
import Glibc
import TestSupport
import Testing

/// Two Unix users share a cluster of real daemons through the user socket.
@Suite(.needsCore, .timeLimit(.minutes(30)), .skipped(for: TestUser.obstacle))
struct TeamTests {
    /// A Unix user that has a UID but no name.
    private struct Member {
        let id = UInt32.random(in: 300_000_000..<400_000_000)
        /// The `setpriv` arguments that set the user's groups.
        let groups: [String]
        let socket: String

        /// Runs a shell script in which `client` is on the path.
        @discardableResult
        func run(_ script: String) async throws -> ProgramResult {
            try await Program.run(
                "/usr/bin/setpriv", ["--reuid", "\(id)"] + groups + ["/bin/sh", "-c", script],
                environment: [
                    "MAGPIE_NODE": "unix:\(socket)", "HOME": "/nonexistent",
                    "PATH": "\(Program.folder.path):/usr/bin:/bin",
                ])
        }

        /// The output of a script that must succeed.
        @discardableResult
        func output(_ script: String) async throws -> String {
            let result = try await run(script)
            try #require(result.code == 0, "\(script): \(result.errors)")
            return result.output.trimmingCharacters(in: .newlines)
        }

        func expectRefusal(_ script: String, _ words: String) async throws {
            let result = try await run(script)
            #expect(
                result.code != 0 && result.errors.contains(words), "\(script): \(result.errors)")
        }
    }

    @Test func `two users share a cluster fairly, and keep to their own tasks and files`()
        async throws
    {
        let group = "\(UInt32.random(in: 200_000_000..<300_000_000))"
        let sockets = (0..<2).map { "/tmp/magpie-users-\(group)-\($0).sock" }
        let options = sockets.map {
            ["--user-group", group, "--user-socket", $0]
        }
        let alice = Member(groups: ["--regid", group, "--clear-groups"], socket: sockets[0])
        let bob = Member(
            groups: ["--regid", "4242", "--groups", "\(group),4243"], socket: sockets[1])
        try await TestCluster.run(of: 2, ownOptions: [0: options[0], 1: options[1]]) { cluster in
            let outsider = Member(
                groups: ["--regid", "4242", "--clear-groups"], socket: sockets[0])
            try await outsider.expectRefusal("client list", "members of the group \(group)")
            let second = try await Program.run(
                "daemon",
                [
                    "start", "--no-tasks", "--bind", "127.0.0.1:0", "--data-dir",
                    cluster.folder.path + "/x",
                ]
                    + options[0])
            #expect(second.errors.contains("another daemon listens there"))
            // A killed daemon leaves its socket behind.
            await cluster.nodes[1].kill()
            try await cluster.nodes[1].start(["start"])
            chmod(cluster.shared.path, 0o1777)
            try await checkPrivacy(alice, bob, cluster)
            try await checkCheckpoints(alice, bob)
            try await checkAccount(of: bob, group: group, beside: alice, cluster)
            try await checkFairShare(alice, bob, cluster)
            try await checkConnections(of: alice, beside: bob)
        }
        #expect(!sockets.contains { FileManager.default.fileExists(atPath: $0) })
    }

    @Test func `a node that starts during an outage of LDAP knows its users and their new tasks`()
        async throws
    {
        let group = "\(UInt32.random(in: 200_000_000..<300_000_000))"
        let sockets = (0..<2).map { "/tmp/magpie-users-\(group)-\($0).sock" }
        let options = sockets.map { ["--no-tasks", "--user-group", group, "--user-socket", $0] }
        let ada = Member(groups: ["--regid", group, "--clear-groups"], socket: sockets[1])
        let passwd = URL(fileURLWithPath: "/tmp/magpie-passwd-\(group)")
        try Data("ada:x:\(ada.id):\(group)::/:/bin/sh\n".utf8).write(to: passwd)
        defer { unlink(passwd.path) }
        let entrance = [
            "/usr/bin/unshare", "--mount", "/bin/sh", "-c",
            #"mount --bind "$0" /etc/passwd && exec "$@""#, passwd.path,
        ]
        try await TestCluster.run(
            of: 2, ownOptions: [0: options[0], 1: options[1]], entrance: entrance
        ) { cluster in
            try await ada.output("client list")
            await cluster.nodes[1].stop()
            let id = try await ada.output(
                "MAGPIE_NODE=unix:\(sockets[0]) client run -d --ack 1 true")
            try Data().write(to: passwd)
            try await cluster.nodes[1].start(["start"])
            try await ada.output("client cancel \(id)")
        }
    }

    private func checkPrivacy(_ alice: Member, _ bob: Member, _ cluster: TestCluster) async throws {
        let home = "\(cluster.shared.path)/alice"
        try await alice.output(
            "mkdir -m 700 \(home) && mkdir \(home)/open && echo secret > \(home)/open/in")
        let done = try await alice.output(
            "cd \(home)/open && client run -d --upload in --array 0-1 sh -c 'tee out$MAGPIE_ARRAY_INDEX < in'"
        )
        let running = try await alice.output(
            "cd \(home)/open && client run -d --name job --upload in sh -c 'cp in out; echo up; sleep 600'"
        )
        try await eventually("alice's task runs") {
            try await alice.run("client logs \(running)").output == "up\n"
        }
        try await alice.output("client wait \(done)")
        for script in [
            "logs \(done)_1", "cp \(done)_1:out1 -", "cp \(running):out -",
            "exec \(running) cat in",
        ] {
            #expect(try await alice.output("client \(script)") == "secret")
            try await bob.expectRefusal("client \(script)", "belongs to \(alice.id)")
        }
        for script in ["cancel", "kill", "stats", "retry"].map({ "\($0) \(running)" }) + [
            "run --upload-from \(done) true"
        ] {
            try await bob.expectRefusal("client \(script)", "belongs to \(alice.id)")
        }
        try await bob.expectRefusal("client run --priority 1 true", "requires the role admin")
        try await bob.expectRefusal("client nodes forget node1", "requires the role admin")
        #expect(try await alice.output("client status \(done)_1 -o json").contains("sha256:"))
        let seen = try await bob.output("client status \(done)_1 -o json; client list -o json")
        #expect(seen.contains(running) && !seen.contains("sha256:"))
        let api = "curl -sf --unix-socket \(alice.socket) http://node/v1"
        for script in ["client list --all", "client status \(running)", "\(api)/timeline"] {
            #expect(try await alice.output(script).contains("sh -c"), "\(script)")
            #expect(try await !bob.output(script).contains("sh -c"), "\(script)")
        }
        // A name refers to the caller's own task, even if another user's task is newer.
        try await bob.output("client run --name job true")
        #expect(try await alice.output("client logs job") == "up")
        try await alice.output("client cancel \(running)")
    }

    private func checkCheckpoints(_ alice: Member, _ bob: Member) async throws {
        let script = "test -e ckpt/n || { echo secret >ckpt/n; exit 1; }"
        let id = try await alice.output("client run -d --checkpoint ckpt sh -c '\(script)'")
        try await alice.output("! client wait \(id)")
        #expect(try await alice.output("client cp \(id):ckpt/n -") == "secret")
        try await alice.output("client wait $(client retry \(id))")
        try await bob.expectRefusal("client cp \(id):ckpt/n -", "belongs to \(alice.id)")
        try await bob.expectRefusal("client cp --attempt 1 \(id): .", "belongs to \(alice.id)")
        #expect(try await alice.output("client cp --attempt 1 \(id):ckpt/n -") == "secret")
        let resume = "client status \(id) | sed -n 's/^  Resume: *//p'"
        try await alice.output("client wait $(eval \"$(\(resume))\")")
        #expect(try await !bob.output("client status \(id) -o json").contains("sha256:"))
    }

    private func checkAccount(
        of bob: Member, group: String, beside alice: Member, _ cluster: TestCluster
    ) async throws {
        let shared = cluster.shared.path
        let run = "client run -v \(shared):/data"
        let tree = try await ImageTree(at: cluster.shared.appendingPathComponent("tree"))
        try tree.put(
            Data("\(bob.id):x:0:0::/:/bin/sh\nme:x:\(bob.id):0::/:/bin/sh\n".utf8), at: "etc/passwd"
        )
        try tree.put(Data("root:x:0:me\n".utf8), at: "etc/group")
        try await tree.layout(
            at: cluster.shared.appendingPathComponent("layout"), process: #"{"User":"0"}"#)
        try await bob.output("client image import \(shared)/layout crafted")
        let keyed = "client image import \(shared)/keyed keyed"
        try await bob.expectRefusal(
            "umask 077; cd \(shared); mkdir keyed; echo 1 >keyed/key; \(keyed)", "files: '/key'")
        try await bob.output("\(keyed) --publish-private")
        let ids = "sh -c 'echo $(id -u) $(id -G)'"
        for command in [run, "\(run) --image crafted", "client run --rootfs \(shared)/tree"] {
            #expect(try await bob.output("\(command) \(ids)") == "\(bob.id) 4242 4243 \(group)")
        }
        try await alice.expectRefusal(
            "client image import \(shared)/layout crafted", "belongs to \(bob.id)")
        for flag in ["--user root", "--cap-add CHOWN", "--userns"] {
            try await bob.expectRefusal("\(run) \(flag) true", "remove \(flag.prefix(6))")
        }
        // The daemon and the runtime run as root, but must not give bob's task access to a
        // directory that bob may not enter.
        for flag in [
            "-v \(shared)/alice/open:/a", "--workdir /data/alice/open", "--rootfs \(shared)/alice",
            "-v \(shared)/tree:/data/alice/new",
        ] {
            try await bob.expectRefusal("\(run) \(flag) true", "UID \(bob.id)")
        }
        let script =
            "id -u | tee out >> /data/made; grep CapBnd /proc/self/status; test -e /data/stop || sleep 600"
        let task = try await bob.output("\(run) -d --download out sh -c '\(script)'")
        try await eventually("bob's task runs") {
            try await bob.run("client logs \(task)").output.contains("0000000000000000")
        }
        #expect(try await bob.output("client exec \(task) cat /work/out") == "\(bob.id)")
        let admin = cluster.nodes[0]
        #expect(
            try await admin.client("exec", "--user", "0", task, "id").errors.contains(
                "remove --user"))
        try await bob.run(
            "client cancel \(task); client wait \(task); rm \(shared)/made; touch \(shared)/stop")
        let retry = try await admin.client("retry", task).output.trimmingCharacters(in: .newlines)
        #expect(try await admin.client("wait", retry).code == 0)
        let made = try FileManager.default.attributesOfItem(atPath: "\(shared)/made")
        #expect(made[.ownerAccountID] as? UInt32 == bob.id)
    }

    private func checkConnections(of alice: Member, beside bob: Member) async throws {
        let script = #"@open = map { IO::Socket::UNIX->new($ARGV[0]) } 1..600; sleep 60"#
        async let _ = alice.run("exec perl -MIO::Socket::UNIX -e '\(script)' \(alice.socket)")
        try await eventually("alice has used up her connections") {
            try await alice.run("client nodes").code != 0
        }
        try await bob.output("client nodes -N unix:\(alice.socket)")
    }

    /// Checks that a freed slot goes to bob, although alice has queued many tasks before him.
    ///
    /// Each node has two slots, and each of alice's tasks holds one until the test cancels it.
    private func checkFairShare(_ alice: Member, _ bob: Member, _ cluster: TestCluster) async throws
    {
        let body = #"{"ack":"1","spec":{"command":["sleep","600"],"cpus":1,"grace_seconds":0}}"#
        try await alice.output(
            "curl -sf -Z --unix-socket \(alice.socket) -d '\(body)' 'http://node/v1/tasks?n=[1-2004]' > /dev/null"
        )
        var running: [String] = []
        try await eventually("both nodes know 2,000 queued tasks, and four running") {
            let tasks = try await cluster.tasks(seenBy: cluster.nodes[1])
            running = tasks.filter { $0.state == "running" }.map(\.id)
            return running.count == 4 && tasks.count { $0.state == "queued" } == 2_000
        }
        let his = try await bob.output("client run -d --cpus 1 --grace 0 sleep 600")
        try await alice.output("client cancel \(running[0])")
        var started: [String] = []
        try await eventually("the free slot is taken") {
            started = try await cluster.tasks(seenBy: cluster.nodes[1])
                .filter { $0.state == "running" && !running.contains($0.id) }.map(\.id)
            return !started.isEmpty
        }
        #expect(started == [his])
    }
}
