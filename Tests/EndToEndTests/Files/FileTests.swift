import ControlAPI
import Foundation
import TestSupport
import Testing

/// Uploading files to tasks and downloading their results, with real daemons and the real client.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct FileTests {
    /// How many scenarios run at a time.
    private static let scenariosAtOnce = 3

    @Test func `files go in and come back through a node that runs nothing`() async throws {
        let api = LoopbackAddresses.draw(1)[0]
        try await TestCluster.run(of: 2, ownOptions: [0: ["--no-tasks", "--api", api]]) { cluster in
            try await importImage("box", into: cluster)
            let variables = ["SHARED": cluster.shared.path, "IMAGE": "box", "API": api]
            await withTaskGroup(of: Void.self) { group in
                for (index, scenario) in FileScenario.all.enumerated() {
                    if index >= FileTests.scenariosAtOnce { await group.next() }
                    let shell = shell("user\(index)", in: cluster, variables)
                    group.addTask {
                        do { try await shell.run(scenario.script) } catch {
                            Issue.record("\(scenario.name): \(error)")
                        }
                    }
                }
            }
            try await useTLS(shell("remote", in: cluster, variables))
            try await interruptUpload(shell("interrupted", in: cluster))
        }
    }

    private func shell(
        _ name: String, in cluster: TestCluster, _ variables: [String: String] = [:]
    ) -> UserShell {
        UserShell(
            folder: cluster.folder.appendingPathComponent(name), node: cluster.nodes[0],
            variables: variables)
    }

    /// Imports an image at the first node; the second gets it as blobs.
    private func importImage(_ name: String, into cluster: TestCluster) async throws {
        let tree = try await ImageTree(at: cluster.folder.appendingPathComponent("image"))
        try await shell("importer", in: cluster).run(
            "client image import '\(tree.folder.path)' \(name)")
        #expect(try await cluster.nodes[1].receivedBytes(from: "peer") > 100_000)
    }

    private func useTLS(_ shell: UserShell) async throws {
        try await shell.run(
            #"""
            login() {
                (umask 077; daemon api-token --role $1 --data-dir '\#(shell.node.dataDirectory.path)' \
                    >"$OWN/token" 2>"$OWN/made")
                client login $API --token-file "$OWN/token" \
                    --fingerprint "$(xargs -n1 -0 <"$OWN/made" | grep . | tail -n1 | awk '{print $NF}')"
            }
            export MAGPIE_NODE=$API
            head -c 5000000 /dev/urandom >input
            login submit
            client run --name remote --here sh -c 'tac input >output'
            tac input | cmp - output
            login read
            client cp remote: results/
            cmp output results/output
            exits 125 client run --here true
            said 'requires the role user'
            """#)
    }

    /// Stalls a client's upload, checks that a second client on a terminal shows progress, and
    /// kills both.
    private func interruptUpload(_ shell: UserShell) async throws {
        let (sizeBytes, passedBytes) = (32 << 20, 24 << 20)
        try await shell.run("head -c \(sizeBytes) /dev/urandom >large")
        let socket = shell.folder.path + "/relay.sock"
        let relay = LimitedRelay(limitBytes: passedBytes)
        try await relay.run(on: socket, to: shell.node.dataDirectory.path + "/api.sock") {
            async let upload = shell.run(
                #"""
                export MAGPIE_NODE='unix:\#(socket)' TERM=xterm
                client run --here true 2>"$OWN/errors" &
                echo $! >"$OWN/clients"
                trap 'kill -9 $(cat "$OWN/clients"); wait' EXIT
                await test -e "$OWN/stuck"
                script -qfc 'echo $$ >>"$OWN/clients"; exec client run --here true' /dev/null \
                    >"$OWN/screen" &
                await grep -q uploading "$OWN/screen"
                [ ! -s "$OWN/errors" ]
                """#)
            try await eventually("the upload is stuck") { relay.isExhausted }
            try Data().write(to: shell.folder.appendingPathComponent("stuck"))
            _ = try await upload
        }
        let before = try await shell.node.receivedBytes(from: "client")
        try await shell.run(#"[ "$(client run --here cksum large)" = "$(cksum large)" ]"#)
        let resumed = try await shell.node.receivedBytes(from: "client") - before
        #expect(resumed >= sizeBytes - passedBytes && resumed < sizeBytes * 3 / 4)
    }

    @Test func `a restart of the daemon and a full disk on the node lose nothing`() async throws {
        let mount = MountPoint()
        defer { mount.remove() }
        try await TestCluster.run(
            of: 1,
            preparing: { try mount.make(at: $0.nodes[0].dataDirectory, megabytes: 400) },
            afterwards: { mount.remove() }
        ) { cluster in
            let shell = shell("user", in: cluster, ["SHARED": cluster.shared.path])
            try await shell.run(
                #"""
                echo in >input
                id=$(client run -d --name restarted --here -v "$SHARED:/shared" sh -c 'cp input early
                    echo up; until [ -e /shared/go ]; do sleep 0.05; done; cp input late')
                echo $id >"$OWN/id"
                await logged $id up
                """#)
            await shell.node.kill()
            try await shell.node.start(["start"])
            try await shell.run(#"touch "$SHARED/go"; client wait $(cat "$OWN/id")"#)
            try mount.fill()
            try await shell.run(
                #"""
                head -c 3000000 /dev/urandom >large
                exits 125 client run --upload large true
                said 'space|full'
                client cp restarted: results/
                [ "$(ls results | xargs)" = 'early late' ]
                """#)
            try mount.empty()
            try await shell.run(
                #"""
                await client run true
                [ "$(client run --upload large cksum large)" = "$(cksum large)" ]
                """#)
        }
    }

    @Test(
        .skipped(for: TestUser.obstacle),
        arguments: TestUser.Kind.allCases)
    func `a rootless node takes and returns files`(kind: TestUser.Kind) async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(of: 1, user: try TestUser(kind, in: folder)) { cluster in
                let user = kind == .withOthers ? "--user nobody" : ""
                try await shell("user", in: cluster).run(
                    #"""
                    mkdir -m 700 private
                    echo in >private/in
                    client run --here \#(user) sh -c 'umask 077; cp private/in private/out; chmod 0 private/in'
                    holds private/out in
                    [ "$(stat -c '%u %a' private/out)" = "$(id -u) 600" ]
                    """#)
            }
        }
    }
}
