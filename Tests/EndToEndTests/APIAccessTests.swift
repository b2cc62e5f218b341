import Foundation
import Glibc
import SystemPackage
import TestSupport
import Testing

/// The API over TCP with real daemons and clients: logins, roles, and every way to be refused.
@Suite(.sharesCore, .serialized, .needsNode, .timeLimit(.minutes(30)))
struct APIAccessTests {
    /// A node with its API on TCP, and a user who may log in to it.
    private struct Stage {
        let node: TestNode
        let api: String
        let folder: URL

        /// The user's environment, isolated from this machine's configuration.
        var environment: [String: String] {
            ["XDG_CONFIG_HOME": folder.path, "MAGPIE_NODE": ""]
        }

        var store: String { "\(folder.path)/magpie/logins.json" }

        func client(_ arguments: String...) async throws -> ProgramResult {
            try await Program.run("client", arguments, environment: environment)
        }

        func daemon(_ arguments: String...) async throws -> ProgramResult {
            try await Program.run(
                "daemon", arguments + ["--data-dir", node.dataDirectory.path])
        }

        /// Creates an API token, and writes it to a file that only the file's owner can read.
        func token(
            _ role: String, ttl: String = "1h", _ options: [String] = []
        ) async throws -> (file: String, text: String, name: String, fingerprint: String) {
            let made = try await Program.run(
                "daemon",
                ["api-token", "--role", role, "--ttl", ttl, "--data-dir", node.dataDirectory.path]
                    + options)
            guard made.code == 0 else { throw NeverHappened(description: made.errors) }
            let words = made.errors.split(whereSeparator: \.isWhitespace).map(String.init)
            let file = folder.appendingPathComponent("token-\(UUID())").path
            _ = FileManager.default.createFile(
                atPath: file, contents: Data(made.output.utf8),
                attributes: [.posixPermissions: 0o600])
            return (
                file, made.output.trimmingCharacters(in: .whitespacesAndNewlines),
                words[1].trimmingCharacters(in: .punctuationCharacters), words.last ?? ""
            )
        }

        @discardableResult
        func login(_ role: String, ttl: String = "1h", _ options: [String] = []) async throws -> (
            name: String, text: String
        ) {
            let token = try await token(role, ttl: ttl, options)
            let reply = try await client(
                "login", api, "--fingerprint", token.fingerprint, "--token-file", token.file)
            guard reply.code == 0 else { throw NeverHappened(description: reply.errors) }
            #expect(reply.errors.contains("with the role \(role)"))
            return (token.name, token.text)
        }
    }

    private func withStage(
        _ options: [String] = [], _ body: (Stage) async throws -> Void
    ) async throws {
        let api = LoopbackAddresses.draw(1)[0]
        try await TestCluster.run(of: 1, options: ["--api", api] + options) { cluster in
            let home = cluster.folder.appendingPathComponent("home")
            try FileManager.default.createDirectory(at: home, withIntermediateDirectories: true)
            try await body(Stage(node: cluster.nodes[0], api: api, folder: home))
        }
    }

    @Test func `the role submit cannot mount a shared folder as another user`() async throws {
        try await withStage(["--shared-dir", "/srv/home"]) { stage in
            try await stage.login("submit")
            // `/srv/b` is refused too: it might be the shared folder's real path, or become a
            // symlink into it.
            for source in ["/srv/home/bob", "/srv//./home", "/srv", "/srv/b"] {
                let run = try await stage.client("-N", stage.api, "run", "-v", "\(source):/m", "id")
                #expect(run.errors.contains("runs as its submitter"), "\(run.errors)")
            }
            let root = try await stage.client("-N", stage.api, "run", "--rootfs", "/srv/b", "id")
            #expect(root.errors.contains("runs as its submitter"), "\(root.errors)")
            #expect(try await stage.client("-N", stage.api, "run", "-d", "id").code == 0)
        }
    }

    @Test func `without shared folders the role submit needs no account for a volume`() async throws
    {
        try await withStage { stage in
            try await stage.login("submit")
            let other = try await stage.client(
                "-N", stage.api, "run", "-d", "-v", "/srv/b:/m", "id")
            #expect(other.code == 0, "\(other.errors)")
        }
    }

    @Test func `each role gets its permissions, and a denial names the needed role`() async throws {
        try await withStage { stage in
            let before = try await stage.client("-N", stage.api, "list")
            #expect(before.code == 1)
            try await stage.login("read")
            #expect(
                try await stage.client("-N", stage.api, "nodes", "-o", "name").output == "node1\n")
            let run = try await stage.client("-N", stage.api, "run", "echo", "hello")
            #expect(run.code == 125)
            #expect(run.errors.contains("api-token --role user --name"), "\(run.errors)")
            try await stage.login("submit")
            let ran = try await stage.client("-N", stage.api, "run", "echo", "hello")
            #expect(ran.output == "hello\n", "\(ran.errors)")
            try await checkTokenOfGuide(stage)
            try await stage.login("submit")
            let forget = try await stage.client("-N", stage.api, "nodes", "forget", "node1")
            #expect(forget.code == 1)
            #expect(forget.errors.contains("requires the role admin"), "\(forget.errors)")
            try await stage.login("admin")
            let admin = try await stage.client("-N", stage.api, "nodes", "forget", "nobody")
            #expect(admin.errors.contains("there is no node nobody"), "\(admin.errors)")
            #expect(try await stage.client("logout", stage.api).code == 0)
            let after = try await stage.client("-N", stage.api, "nodes")
            #expect(after.code == 1)
            #expect(try await stage.client("logout", stage.api).errors.contains("not logged in"))
        }
    }

    /// Logs in with the token that the guide gives a person, who must not reach another's task.
    private func checkTokenOfGuide(_ stage: Stage) async throws {
        let guide = URL(filePath: #filePath).appending(path: "../../../Docs/Guides/RemoteAccess.md")
        let text = try String(contentsOf: guide.standardized, encoding: .utf8)
        let line = try #require(text.firstMatch(of: /daemon api-token --role (\w+)([^#\n]*)/))
        let started = try await stage.client("-N", stage.api, "run", "-d", "sleep", "600")
        let other = started.output.trimmingCharacters(in: .newlines)
        try await stage.login(String(line.1), line.2.split(separator: " ").map(String.init))
        #expect(try await stage.client("-N", stage.api, "run", "ls").code == 0)
        let entry = try await stage.client("-N", stage.api, "exec", other, "true")
        #expect(entry.errors.contains("limited to its own"), "\(entry.errors)")
        let log = try await stage.client("-N", stage.api, "logs", other)
        #expect(log.errors.contains("limited to its own"), "\(log.errors)")
    }

    @Test func `a token that has expired or was revoked is refused with its reason`()
        async throws
    {
        try await withStage { stage in
            let (name, text) = try await stage.login("read")
            let notice = try await stage.daemon("api-token", "revoke", name)
            #expect(notice.code == 0 && notice.errors.contains("limits set NAME --tasks 0"))
            #expect(notice.errors.contains("cancel --submitter NAME"))
            let revoked = try await stage.client("-N", stage.api, "nodes")
            #expect(revoked.code == 1)
            #expect(revoked.errors.contains("was revoked"), "\(revoked.errors)")
            #expect(try await stage.daemon("api-token", "list").output.contains("revoked"))
            try await stage.login("read", ttl: "20s")
            try await eventually("the token expires") {
                try await stage.client("-N", stage.api, "nodes").errors.contains("has expired")
            }
            // The token must not appear in the daemon's log, and only its owner may read the login
            // file.
            let log = try String(
                contentsOfFile: stage.node.dataDirectory.path + ".log", encoding: .utf8)
            #expect(!log.contains(text) && !log.contains(text.suffix(20)))
            let attributes = try FileManager.default.attributesOfItem(atPath: stage.store)
            #expect(attributes[.posixPermissions] as? Int == 0o600)
        }
    }

    @Test func `a login is refused for a wrong certificate, a wrong token, and a readable file`()
        async throws
    {
        try await withStage { stage in
            let token = try await stage.token("admin")
            let other = "sha256:" + String(repeating: "0", count: 64)
            let wrong = try await stage.client(
                "login", stage.api, "--fingerprint", other, "--token-file", token.file)
            #expect(wrong.code == 1)
            #expect(wrong.errors.contains("does not match --fingerprint"), "\(wrong.errors)")
            let open = stage.folder.appendingPathComponent("open").path
            _ = FileManager.default.createFile(
                atPath: open, contents: Data(token.text.utf8),
                attributes: [.posixPermissions: 0o644])
            let readable = try await stage.client(
                "login", stage.api, "--fingerprint", token.fingerprint, "--token-file", open)
            #expect(readable.errors.contains("chmod 600"), "\(readable.errors)")
            chmod(open, 0o600)
            try "mga1-nonsense\n".write(toFile: open, atomically: false, encoding: .utf8)
            let unknown = try await stage.client(
                "login", stage.api, "--fingerprint", token.fingerprint, "--token-file", open)
            #expect(unknown.errors.contains("unknown API token"), "\(unknown.errors)")
            #expect(!FileManager.default.fileExists(atPath: stage.store))
            let unconfirmed = try await Program.run(
                "/usr/bin/setsid",
                [
                    "-w", Program.path("client").string, "login", stage.api, "--token-file",
                    token.file,
                ],
                environment: stage.environment)
            #expect(unconfirmed.errors.contains("was not confirmed"), "\(unconfirmed.errors)")
        }
    }

    @Test func `a certificate other than the pinned one is refused`() async throws {
        try await withStage { stage in
            try await stage.login("read")
            await stage.node.stop()
            try FileManager.default.removeItem(
                atPath: stage.node.dataDirectory.path + "/api-certificate.json")
            try await stage.node.start(["start"])
            let reply = try await stage.client("-N", stage.api, "nodes")
            #expect(reply.code == 1)
            #expect(reply.errors.contains("not trusted by the saved login"), "\(reply.errors)")
        }
    }

    @Test func `a custom certificate is served, and a custom authority is trusted`()
        async throws
    {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-ca-\(UUID().uuidString.prefix(8))")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let api = LoopbackAddresses.draw(1)[0]
        let host = api.split(separator: ":")[0]
        let script = """
            set -e
            cd \(folder.path)
            openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=ca -days 2
            openssl req -newkey rsa:2048 -nodes -keyout api.key -out api.csr -subj /CN=api
            printf 'subjectAltName=IP:\(host)' > ext
            openssl x509 -req -in api.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 \
            -extfile ext -out api.pem
            # As PowerShell saves them.
            for f in ca.pem api.pem api.key; do sed 's/$/\\r/' $f | iconv -t UTF-16 >new; mv new $f; done
            chmod 600 api.key
            """
        let made = try await Program.run("/bin/sh", ["-c", script])
        try #require(made.code == 0, "\(made.errors)")
        let options = [
            "--api", api, "--api-cert", "\(folder.path)/api.pem", "--api-key",
            "\(folder.path)/api.key",
        ]
        try await TestCluster.run(of: 1, options: options) { cluster in
            let stage = Stage(node: cluster.nodes[0], api: api, folder: folder)
            let token = try await stage.token("read")
            let distrusted = try await stage.client(
                "login", api, "--ca", "system", "--token-file", token.file)
            #expect(distrusted.code == 1)
            let pinned = try await stage.client(
                "login", api, "--fingerprint", token.fingerprint, "--token-file", token.file)
            #expect(pinned.errors.contains("--ca FILE"), "\(pinned.errors)")
            let reply = try await stage.client(
                "login", api, "--ca", "\(folder.path)/ca.pem", "--token-file", token.file)
            #expect(reply.code == 0, "\(reply.errors)")
            #expect(try await stage.client("-N", api, "nodes", "-o", "name").output == "node1\n")
        }
    }

    @Test func `loopback without TLS works on request, and then refuses TLS`()
        async throws
    {
        try await withStage(["--api-insecure-loopback"]) { stage in
            let reply = try await stage.client("-N", stage.api, "nodes", "-o", "name")
            #expect(reply.output == "node1\n", "\(reply.errors)")
            let login = try await stage.client(
                "login", stage.api, "--fingerprint", "sha256:" + String(repeating: "0", count: 64),
                "--token-file", "/dev/null")
            #expect(login.code == 1)
            #expect(login.errors.contains("can't reach"), "\(login.errors)")
        }
    }
}
