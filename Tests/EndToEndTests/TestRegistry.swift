import Foundation
import TestSupport

/// Debian's container registry on loopback, with plain HTTP and the login `magpie:secret`.
struct TestRegistry {
    let host: String

    static let isPossible = ["/usr/bin/docker-registry", "/usr/bin/skopeo"]
        .allSatisfy(FileManager.default.isExecutableFile)

    private static let users =
        "magpie:$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a\n"

    /// Runs `body` beside a registry, which is ended afterwards.
    static func run(_ body: (TestRegistry) async throws -> Void) async throws {
        let path = FileManager.default.temporaryDirectory.path + "/magpie-registry-\(UUID())"
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        let registry = TestRegistry(host: LoopbackAddresses.draw(1)[0])
        let settings = """
            version: 0.1
            storage: {filesystem: {rootdirectory: \(path)/storage}}
            http: {addr: "\(registry.host)", secret: none}
            auth: {htpasswd: {realm: test, path: \(path)/users}}
            """
        try Data(settings.utf8).write(to: URL(filePath: "\(path)/config.yml"))
        try Data(users.utf8).write(to: URL(filePath: "\(path)/users"))
        try await withThrowingTaskGroup(of: Void.self) { group in
            // Canceling the task group kills the registry's process.
            defer { group.cancelAll() }
            group.addTask {
                _ = try await Program.run(
                    "/usr/bin/docker-registry", ["serve", "\(path)/config.yml"],
                    environment: ["OTEL_TRACES_EXPORTER": "none"])
            }
            try await eventually("the registry answers") {
                try await registry.logIn(to: "\(path)/auth.json").code == 0
            }
            try await body(registry)
        }
    }

    /// Stores the user's credentials in a file, as `podman login` does.
    @discardableResult
    func logIn(to file: String) async throws -> ProgramResult {
        try await Program.run(
            "/usr/bin/skopeo",
            [
                "login", "--tls-verify=false", "--authfile", file, "-u", "magpie", "-p", "secret",
                host,
            ])
    }

    /// Pushes an OCI image layout in Docker's format; returns its digest in the registry.
    @discardableResult
    func push(_ layout: URL, as name: String) async throws -> String {
        let file = layout.path + ".digest"
        let result = try await Program.run(
            "/usr/bin/skopeo",
            [
                "copy", "-q", "--format", "v2s2", "--dest-tls-verify=false", "--dest-creds",
                "magpie:secret", "--digestfile", file, "oci:\(layout.path)",
                "docker://\(host)/\(name)",
            ])
        guard result.code == 0 else { throw NeverHappened(description: result.errors) }
        return try String(contentsOfFile: file, encoding: .utf8)
    }
}
