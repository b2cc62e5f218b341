import ControlAPI
import Foundation
import TestSupport
import Testing

/// Tests what happens to a task's files if they were never stored or their blobs are damaged, using
/// real daemons and clients.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct LostWorkTests {
    /// Shell helpers for results that could not be stored.
    ///
    /// `detach NAME WORD…` runs a detached task to its end. `kept COUNT` checks that the node keeps
    /// COUNT folders of unstored results.
    private static let helpers = #"""
        detach() { client run -d --name "$@"; client wait "$1" || true; }
        kept() { [ "$(ls "$DATA/unstored" | wc -l)" = "$1" ]; }
        listed() { client list --unfetched | grep -q "$1"; }

        """#

    /// The users who run the nodes: root, and in slow tests also an unprivileged user.
    private static let owners: [TestUser.Kind?] =
        runsSlowTests && TestUser.canBeMade ? [nil, .withOthers] : [nil]

    private func run(as owner: TestUser.Kind?, _ body: (TestUser?) async throws -> Void)
        async throws
    {
        try await Checkout.withScratchDirectory { folder in
            try await body(try owner.map { try TestUser($0, in: folder) })
        }
    }

    private func shell(_ cluster: TestCluster, through index: Int = 0) -> UserShell {
        UserShell(
            folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[index],
            variables: ["DATA": cluster.nodes[0].dataDirectory.path, "SHARED": cluster.shared.path])
    }

    private static let sparseFiles =
        helpers + #"""
            job='echo row >rows$MAGPIE_ARRAY_INDEX; truncate -s 2T data.mdb'
            detach one --here sh -c "$job"
            detach many --here --array 1-3 sh -c "$job"
            await listed 'only on node1.* one '
            await listed ' many '
            exits 1 client cp one: one/
            said data.mdb
            holds one/rows row
            client cp 'many:rows*' many/
            [ "$(cat many/rows1 many/rows2 many/rows3 | xargs)" = 'row row row' ]
            kept 4
            client discard one many
            await kept 0
            """#

    @Test func `the other files of a task with a huge sparse file download through any node`()
        async throws
    {
        try await TestCluster.run(of: 2, ownOptions: [1: ["--no-tasks"]]) { cluster in
            try await shell(cluster, through: 1).run(Self.sparseFiles)
        }
    }

    @Test(.skipped(for: TestUser.obstacle), arguments: TestUser.Kind.allCases)
    func `a rootless node also copes with a sparse file`(kind: TestUser.Kind) async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(of: 1, user: try TestUser(kind, in: folder)) { cluster in
                try await shell(cluster).run(Self.sparseFiles)
            }
        }
    }

    @Test(arguments: owners)
    func `a result too large to store twice still downloads, and discard frees the disk`(
        owner: TestUser.Kind?
    ) async throws {
        let mount = MountPoint()
        defer { mount.remove() }
        try await run(as: owner) { user in
            try await TestCluster.run(
                of: 1, user: user,
                preparing: {
                    let data = $0.nodes[0].dataDirectory
                    try mount.make(at: data, megabytes: 305)
                    try FileManager.default.setAttributes(
                        [.ownerAccountID: user?.id ?? 0], ofItemAtPath: data.path)
                },
                afterwards: { mount.remove() }
            ) { cluster in
                try await shell(cluster).run(
                    Self.helpers + #"""
                        detach big --here sh -c 'head -c 140M /dev/urandom >model; cksum <model'
                        await kept 1
                        client cp big: home/
                        [ "$(cksum <home/model)" = "$(client logs big)" ]
                        if listed big; then exit 1; fi
                        client discard big
                        await kept 0
                        """#)
            }
        }
    }

    /// Runs `body` while the first node, which runs the task `job`, is cut off.
    ///
    /// The task waits for the file `$SHARED/go`.
    private func cutOff(
        as owner: TestUser.Kind?, _ options: String, before: String = "", _ body: String,
        afterwards: String
    ) async throws {
        let network = try await TestNetwork.make(of: 3)
        do {
            try await run(as: owner) { user in
                try await TestCluster.run(
                    of: 3, options: TestCluster.shortLease, ownOptions: [1: ["--no-tasks"]],
                    network: network, user: user
                ) { cluster in
                    try await eventually("all three vote") {
                        try await cluster.members(seenBy: cluster.nodes[0]).count { $0.voter } == 3
                    }
                    let shell = shell(cluster, through: 1)
                    try await shell.run(
                        #"""
                        echo in >input
                        client nodes drain node3
                        id=$(client run -d --name job --here -v "$SHARED:/shared" \#(options) sh -c '
                            echo >>/shared/starts; wc -l </shared/starts >result; echo up
                            until [ -e /shared/go ]; do sleep 0.05; done; rm /shared/go')
                        await logged "${id}\#(options.contains("--array") ? "_1" : "")" up
                        \#(before)
                        client nodes resume node3
                        """#)
                    try await network.cut(0)
                    try await shell.run(Self.helpers + body)
                    try await network.mend(0)
                    // A node's rows can arrive before the others see it alive and ask it for files.
                    for node in cluster.nodes {
                        try await eventually("\(node.name) sees all nodes alive") {
                            try await cluster.aliveCount(seenBy: node) == 3
                        }
                    }
                    try await shell.run(Self.helpers + afterwards)
                }
            }
        } catch {
            await network.remove()
            throw error
        }
        await network.remove()
    }

    @Test(arguments: owners)
    func `the files of an attempt that started over elsewhere are still there`(
        owner: TestUser.Kind?
    ) async throws {
        try await cutOff(
            as: owner, "--patience 0s",
            #"""
            again() { client status job -o json | jq -e '.attempt == 2 and .state == "running"'; }
            await again
            """#,
            afterwards: #"""
                named() { client status job | grep 'attempt 1 was lost; its partial files are on node1'; }
                await named
                touch "$SHARED/go"
                client wait job
                listed 'attempt 1 is on node1'
                client cp --attempt 1 job: old/
                [ "$(ls old)" = result ]
                holds old/result 1
                client cp job: new/
                holds new/result 2
                """#)
    }

    @Test(arguments: owners)
    func `a cancel during a pause keeps the files`(owner: TestUser.Kind?) async throws {
        try await cutOff(
            as: owner, "--restart never",
            #"""
            # A rootless node without cgroups kills instead of pausing.
            ended() { client status job | grep 'paused since' && client cancel job || listed ' lost .* job '; }
            await ended
            await listed 'unknown, on node1'
            """#,
            afterwards: #"""
                await client cp job: home/
                holds home/result 1
                """#)
    }

    @Test func `a cancel in a pause keeps array and checkpoint files`() async throws {
        try await cutOff(
            as: nil, "--array 1",
            before: #"""
                client run -d --name saved --here --checkpoint ckpt \
                    --checkpoint-every 1s sh -c 'echo row >rows; echo 1 >ckpt/step; sleep 900'
                saved() { client status saved -o json | jq -e .checkpoint; }
                await saved
                """#,
            #"""
            paused() { client status saved | grep 'paused since'; }
            await paused
            client cancel job saved
            await listed 'unknown, on node1.* job '
            await listed 'more unknown, on node1.* saved '
            exits 1 client cp job: home/
            said 'may have left files on node1'
            """#,
            afterwards: #"""
                await exits 0 client cp job: home/
                holds home/result 1
                known() { exits 0 client cp saved: whole/ && said 'partial files of attempt 1 are on node1'; }
                await known
                holds whole/ckpt/step 1
                client cp --attempt 1 saved: partial/
                holds partial/ckpt/step 1
                holds partial/rows row
                """#)
    }

    @Test func `purge keeps unstored files, unless it is told otherwise`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let (node, shell) = (cluster.nodes[0], shell(cluster))
            try await shell.run(
                Self.helpers + #"""
                    echo in >input
                    detach job --here sh -c 'mv input moved; truncate -s 2T data.mdb'
                    """#)
            await node.stop()
            try await shell.run(#"exits 0 daemon purge --data-dir "$DATA"; said 'add --unstored'"#)
            try await node.start(["start"])
            try await shell.run("client cp job:moved .; holds moved in")
            await node.stop()
            try await shell.run(
                #"daemon purge --unstored --data-dir "$DATA"; [ ! -e "$DATA/unstored" ]"#)
        }
    }

    @Test(arguments: owners)
    func `an attempt completed in an outage beats its canceled rerun`(owner: TestUser.Kind?)
        async throws
    {
        try await cutOff(
            as: owner, "--patience 0s",
            #"""
            touch "$SHARED/go"
            again() { client logs job 2>&1 | grep -c '^up$' >/dev/null && client status job -o json |
                jq -e '.attempt == 2 and .state == "running"'; }
            await again
            client cancel job
            client wait job || true
            """#,
            afterwards: #"""
                known() { client status job | grep 'attempt 1 had completed'; }
                await known
                exits 0 client cp job: home/
                said 'attempt 1 had completed'
                holds home/result 1
                [ "$(client status job -o json | jq -r .state)" = canceled ]
                """#)
    }

    /// A script that produces a result of three files that share no blob.
    private static let damage =
        helpers + #"""
            detach job --here sh -c 'for name in a b c; do head -c 3M /dev/urandom >$name; done; cksum a b c'

            """#

    @Test(arguments: owners)
    func `a damaged blob loses only its files, and is reported`(owner: TestUser.Kind?)
        async throws
    {
        try await run(as: owner) { user in
            try await TestCluster.run(of: 1, user: user) { cluster in
                try await shell(cluster).run(
                    Self.damage + #"""
                        blobs=$DATA/blobs/sha256
                        printf spoilt | dd of="$blobs/$(ls -S "$blobs" | head -n1)" conv=notrunc
                        exits 1 client cp job: home/
                        said 'could not copy [abc]: .*damaged'
                        (cd home; cksum *) >sums
                        [ "$(client logs job | grep -cxFf sums)" = 2 ]
                        client health | grep 'note: unfetched results of 1 task are damaged'
                        listed 'MiB, lost'
                        client status job | grep damaged
                        """#)
            }
        }
    }

    @Test func `two damaged copies repair each other, and a last copy is reported`() async throws {
        try await TestCluster.run(
            of: 3, options: TestCluster.shortLease,
            ownOptions: [1: ["--no-tasks"], 2: ["--no-tasks"]]
        ) { cluster in
            let shell = shell(cluster)
            try await shell.run(Self.damage)
            let files = try await cluster.nodes[0].status(of: "job").outputs?.files
            let holder = try #require(cluster.nodes.dropFirst().first { $0.stores(files) })
            let other = try #require(cluster.nodes.dropFirst().first { $0.name != holder.name })
            // Mark both copies as damaged before either node can ask the other for blobs.
            for (number, node) in [cluster.nodes[0], holder].enumerated() {
                await node.stop()
                try await shell.run(
                    #"""
                    cd '\#(node.dataDirectory.path)/blobs'
                    rm "sha256/$(ls -S sha256 | sed -n \#(number + 1)p)"
                    mv trees/\#(files?.digest?.suffix(64) ?? "")-* "$(echo trees/\#(files?.digest?.suffix(64) ?? "")-*)-damaged"
                    """#)
            }
            for node in [cluster.nodes[0], holder] { try await node.start(["start"]) }
            try await shell.run(
                #"""
                whole() { ! ls "$DATA/blobs/trees" '\#(holder.dataDirectory.path)/blobs/trees' | grep damaged; }
                await whole
                [ "$(client cp job:a - | cksum) a" = "$(client logs job | head -n1)" ]
                """#)
            await other.stop()
            await holder.stop()
            try await shell.run(
                #"""
                named() { client health | grep 'results of 1 task have only one copy'; }
                await named
                """#)
        }
    }

    @Test(arguments: owners)
    func `a result without room for a second copy is reported, and so is its loss`(
        owner: TestUser.Kind?
    ) async throws {
        let full = ["--no-tasks", "--files-max", "16M"]
        try await run(as: owner) { user in
            try await TestCluster.run(
                of: 3, options: TestCluster.shortLease, ownOptions: [0: full, 1: full], user: user
            ) { cluster in
                try await eventually("all three vote") {
                    try await cluster.members(seenBy: cluster.nodes[0]).count { $0.voter } == 3
                }
                try await shell(cluster).run(
                    Self.helpers + #"""
                        detach job --here sh -c 'head -c 20M /dev/urandom >model'
                        client health | grep 'results of 1 task have only one copy'
                        listed 'MiB, one copy'
                        """#)
                await cluster.nodes[2].kill()
                try await shell(cluster).run(
                    Self.helpers + #"""
                        dead() { client nodes | grep 'node3.* dead'; }
                        await dead
                        exits 0 client nodes evict node3
                        said 'results of 1 task are damaged, or on no reachable node'
                        listed 'MiB, lost'
                        """#)
            }
        }
    }
}
