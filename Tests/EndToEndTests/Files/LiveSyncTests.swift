import StateLiterals
import ControlAPI
import Foundation
import SystemPackage
import TestSupport
import Testing

/// Files saved in an attached task are synced back while it runs, and survive its node's loss.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct LiveSyncTests {
    /// Shell helpers for a live-sync task.
    ///
    /// `start OPTION…` runs an attached task: a web server that keeps `server.log` open. `work
    /// SCRIPT` runs a script inside that task.
    private static let helpers = #"""
        start() {
            client run --name desk --here -p 0:8000 "$@" \
                sh -c 'exec python3 -u -m http.server 8000 >server.log' >"$OWN/told" 2>&1 ||
                echo $? >"$OWN/code"
        }
        work() { client exec desk sh -c "cd /work; $1"; }
        serves() { work '[ -s server.log ]' 2>/dev/null; }
        has() { [ "$(cat "$1" 2>/dev/null)" = "$2" ]; }
        told() { grep -c -e "$1" "$OWN/told" || true; }

        """#

    /// Runs `body` while a live-sync task is attached; `body` must end the task.
    private func attend(
        _ shell: UserShell, options: String = "", _ body: () async throws -> Void
    ) async throws {
        async let attached = shell.run(Self.helpers + "start \(options)")
        try await shell.run(Self.helpers + "await serves")
        try await body()
        _ = try await attached
    }

    private func userShell(in cluster: TestCluster) -> UserShell {
        UserShell(folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
    }

    @Test func `a notebook survives a drain and a lost node, and local edits are kept`()
        async throws
    {
        try await TestCluster.run(
            of: 4, options: TestCluster.shortLease, ownOptions: [0: ["--no-tasks"]]
        ) { cluster in
            let shell = userShell(in: cluster)
            func run(_ script: String) async throws { try await shell.run(Self.helpers + script) }
            func holder() async throws -> TestNode {
                let name = try await shell.node.status(of: "desk").node
                return try #require(cluster.nodes.first { $0.name == name })
            }
            try await run("echo 0 | tee nb both unwanted; echo results >.gitignore")
            try await attend(shell) {
                let first = try await holder()
                try await run(
                    #"""
                    echo mine >both
                    work 'mkdir results; echo 1 | tee nb both later results/plot; rm unwanted'
                    await has results/plot 1; holds nb 1; holds both.task 1; [ ! -e server.log ]
                    echo mine >later
                    work 'echo 2 | tee nb both'
                    client nodes drain --deadline 0s \#(first.name)
                    await serves
                    [ "$(work 'cat nb results/plot; ls unwanted 2>/dev/null; true' | xargs)" = '2 1' ]
                    await has nb 2
                    work 'echo 3 | tee nb both'
                    await has nb 3
                    """#)
                try await holder().kill()
                try await eventually("the third attempt runs") {
                    let task = try await shell.node.status(of: "desk")
                    return task.attempt == 3 && task.state == "running"
                }
                try await run(
                    #"""
                    await serves; [ "$(work 'cat nb')" = 3 ]
                    work 'echo 4 | tee nb both'
                    client cancel desk
                    """#)
            }
            try await run(
                #"""
                cat "$OWN/told" >&2
                [ "$(ls -A | xargs)" = '.gitignore both both.task later nb results server.log unwanted' ]
                holds nb 4; holds both mine; holds both.task 4; holds later mine; holds results/plot 1
                [ "$(told 'kept both')" = 1 ]; [ "$(told 'began with the files')" = 2 ]
                [ "$(told "attempt 1 was stopped while it was writing 'server.log'")" = 1 ]
                [ "$(told '[Cc]heckpoint')" = 0 ]
                """#)
        }
    }

    @Test func `live sync obeys patterns, and follows removals and reverts`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let shell = userShell(in: cluster)
            try await shell.run("echo 0 >undone.nb")
            let options =
                "--download '*.nb' --download ckpt --checkpoint ckpt --checkpoint-every 1s"
            try await attend(shell, options: options) {
                try await shell.run(
                    Self.helpers + #"""
                        work 'cp -p undone.nb backup; echo 1 | tee other ckpt/step1 draft.nb undone.nb'
                        await has undone.nb 1; await has draft.nb 1; await has ckpt/step1 1
                        work 'mv backup undone.nb; mv draft.nb final.nb; mv ckpt/step1 ckpt/step2'
                        await has undone.nb 0; await [ ! -e draft.nb ]; await [ ! -e ckpt/step1 ]
                        await has final.nb 1; await has ckpt/step2 1
                        work 'mv final.nb last.nb'
                        client cancel desk
                        """#)
            }
            try await shell.run(
                Self.helpers + #"""
                    [ "$(ls | xargs)" = 'ckpt last.nb undone.nb' ]
                    holds .magpie/replaced/*/draft.nb 1; [ ! -e .magpie/replaced/*/ckpt ]
                    [ "$(told 'moved draft.nb, which the task has removed')" = 1 ]
                    """#)
        }
    }

    @Test func `a terminal gets whole lines, and its files outlive a node that is lost for good`()
        async throws
    {
        try await TestCluster.run(
            of: 3, options: TestCluster.shortLease, ownOptions: [0: ["--no-tasks"]]
        ) { cluster in
            let shell = userShell(in: cluster)
            try await shell.run("echo 0 | tee notes unwanted")
            let script = """
                cd "$0/work"; export XDG_CACHE_HOME="$0/cache" XDG_CONFIG_HOME="$0/config"
                "$@" run --name desk --patience 3s --here -it sh; echo "code $?"; sleep 600
                """
            let variables = shell.node.environment.map { "\($0)=\($1)" }
            let words =
                ["/usr/bin/env"] + variables
                + ["/bin/sh", "-c", script, shell.folder.path, Program.path("client").string]
            try await TestTerminal.run(words) { terminal in
                try await shell.run(Self.helpers + "await work true; echo mine >notes")
                try terminal.type("rm unwanted; echo 1 | tee notes saved\n")
                let line = try await terminal.line(from: "client: kept notes")
                #expect(terminal.screen.contains("\r\n\(line)\r\n"), "\(terminal.screen)")
                try await shell.run(Self.helpers + "await has saved 1")
                let name = try await shell.node.status(of: "desk").node
                let holder = try #require(cluster.nodes.first { $0.name == name })
                await holder.kill()
                #expect(try await terminal.line(from: "code ") == "code 125")
                #expect(!terminal.screen.contains("checkpoint"), "\(terminal.screen)")
            }
            try await shell.run(#"[ "$(ls -A | xargs)" = 'notes notes.task saved unwanted' ]"#)
        }
    }
}
