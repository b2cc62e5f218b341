import Foundation
import Glibc
import Subprocess
import SystemPackage

/// A password-protected rsync daemon on loopback that writes below one folder.
struct RsyncServer {
    private let port: UInt16
    private let folder: String

    /// Runs the rsync daemon while `body` runs.
    static func use<Result>(
        in folder: String, _ body: (RsyncServer) async throws -> Result
    ) async throws -> Result {
        let server = RsyncServer(port: try LoopbackListener().port, folder: folder)
        try server.configure()
        let daemon = Task {
            try await SystemProgram.run(
                "rsync", ["--daemon", "--no-detach", "--config", "\(folder)/rsyncd.conf"])
        }
        do {
            try await server.waitUntilListening()
            let result = try await body(server)
            daemon.cancel()
            _ = await daemon.result
            return result
        } catch {
            daemon.cancel()
            _ = await daemon.result
            throw error
        }
    }

    /// Copies a folder's content to a path below the daemon's folder.
    func send(_ source: String, to path: String) async throws {
        try await SystemProgram.run(
            "rsync",
            [
                "-a", "--password-file", "\(folder)/rsync.password", "\(source)/",
                "rsync://bench@127.0.0.1:\(port)/bench/\(path)/",
            ])
    }

    private func configure() throws {
        let password = UUID().uuidString
        let configuration = """
            address = 127.0.0.1
            port = \(port)
            log file = /dev/null
            reverse lookup = no
            use chroot = no
            [bench]
            path = \(folder)
            uid = \(getuid())
            gid = \(getgid())
            read only = no
            auth users = bench
            secrets file = \(folder)/rsync.secrets
            """
        let files = [
            "rsyncd.conf": configuration, "rsync.secrets": "bench:\(password)",
            "rsync.password": password,
        ]
        for (name, text) in files {
            let file = try FileDescriptor.open(
                FilePath("\(folder)/\(name)"), .writeOnly, options: [.create, .exclusiveCreate],
                permissions: .ownerReadWrite)
            try file.closeAfter { _ = try file.writeAll("\(text)\n".utf8) }
        }
    }

    private func waitUntilListening() async throws {
        for _ in 0..<100 {
            if (try? await SystemProgram.run("rsync", ["rsync://127.0.0.1:\(port)/"])) != nil {
                return
            }
            try await Task.sleep(for: .milliseconds(100))
        }
        throw BenchFailure("the rsync daemon does not start: is rsync installed?")
    }
}
