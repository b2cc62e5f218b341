import Foundation
import TestSupport
import Testing

/// `client dashboard` and `client top` at a terminal, with a real daemon; curl stands in for the browser.
@Suite(.sharesCore, .needs("curl"), .timeLimit(.minutes(30))) struct DashboardCommandTests {
    @Test func `both commands work through the socket and a login, across a restart`() async throws
    {
        let api = LoopbackAddresses.draw(1)[0]
        try await TestCluster.run(of: 1, options: ["--api", api, "--no-tasks"]) { cluster in
            let node = cluster.nodes[0]
            let socket = "unix:\(node.dataDirectory.path)/api.sock"
            let shell = Shell(folder: cluster.folder.path)
            let login = try await shell.run(
                """
                daemon api-token --role read --data-dir \(node.dataDirectory.path) >token 2>note &&
                client login \(api) --token-file token --fingerprint "$(awk 'END {print $NF}' note)"
                """)
            try #require(login.code == 0, "\(login.errors)")
            let task = try await shell.run("client run -N \(socket) -d true").output.dropLast()
            try await checkTop(at: socket, on: node, shell)
            let piped = try await shell.run("client top -N \(api) && client top -N \(api) -o json")
            #expect(piped.output.contains("Queued   1 ") && piped.output.contains(#""queued" : 1"#))
            #expect(!piped.output.contains("\u{1B}"))
            for (address, status) in [(api, "403"), (socket, "202")] {
                try await checkDashboard(at: address, on: node, shell, cancel: task, gives: status)
            }
        }
    }

    private func checkTop(at address: String, on node: TestNode, _ shell: Shell) async throws {
        let script = "stty -g >before; client top -N \(address) --interval 0.5; echo exit=$?"
        try await shell.sit(at: script + " $(stty -g | cmp - before && echo restored)") {
            terminal in
            try await eventually("top shows the node") { terminal.screen.contains("node1  alive") }
            await node.stop()
            try await eventually("top is stale") { terminal.screen.contains("STALE") }
            try await node.start(["start"])
            try await eventually("top recovers") {
                terminal.screen.components(separatedBy: "STALE").last?.contains("node1 saw") == true
            }
            try terminal.type("q")
            #expect(try await terminal.line(from: "\u{1B}[?1049l").hasSuffix("exit=0 restored"))
        }
    }

    private func checkDashboard(
        at address: String, on node: TestNode, _ shell: Shell, cancel task: Substring,
        gives status: String
    ) async throws {
        let script =
            "rm -f page; BROWSER='curl -sfL -c opened -o page' client dashboard -N \(address)"
        try await shell.sit(at: script + "; echo exit=$?") { terminal in
            let link = try await terminal.line(from: "http://")
            try await eventually("the browser has the page") {
                try await shell.run("grep -qi '<html' page").code == 0
            }
            let page = try await shell.run("curl -sfL -c jar -o page -w '%{url_effective}' \(link)")
            func request(_ words: String) async throws -> String {
                try await shell.run("curl -s -b jar -o answer -w '%{http_code}' \(words)").output
            }
            let nodes = page.output + "v1/nodes"
            var statuses = [try await request(link), try await request(nodes)]
            await node.stop()
            statuses.append(try await request(nodes))
            try await node.start(["start"])
            let origin = link.components(separatedBy: "/open")[0]
            statuses.append(
                try await request(
                    "-X POST -H 'Origin: \(origin)' \(page.output)v1/tasks/\(task)/cancel"))
            #expect(statuses == ["410", "200", "502", status])
            try terminal.type("\n")
            try await eventually("a new link is shown") {
                terminal.screen.ranges(of: "/open/").count == 2
            }
            try terminal.type("\u{03}")
            #expect(try await terminal.line(from: "exit=") == "exit=0")
        }
    }

    /// Runs scripts in a folder, using the built Magpie programs and a separate store of logins.
    private struct Shell {
        let folder: String

        private var preamble: String {
            "cd \(folder); umask 077; unset SUDO_USER; export XDG_CONFIG_HOME=$PWD TERM=xterm "
                + "no_proxy='*' PATH=\(Program.folder.path):$PATH; "
        }

        func run(_ script: String) async throws -> ProgramResult {
            try await Program.run("/bin/sh", ["-c", preamble + script])
        }

        func sit(at script: String, _ body: (TestTerminal) async throws -> Void) async throws {
            try await TestTerminal.run(
                ["/bin/sh", "-c", "\(preamble)trap : INT; \(script); read _"], body)
        }
    }
}
