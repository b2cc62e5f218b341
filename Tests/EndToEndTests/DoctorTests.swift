import Foundation
import SystemPackage
import TestSupport
import Testing

/// The operator's tools: the doctor, and the systemd unit.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct OperatorTests {
    private static let analyzer = "/usr/bin/systemd-analyze"

    private static let sources = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .deletingLastPathComponent().deletingLastPathComponent()

    private func unit() throws -> String {
        try String(
            contentsOf: OperatorTests.sources.appendingPathComponent("Packaging/magpie.service"),
            encoding: .utf8)
    }

    @Test func `the unit leaves tasks alone when the daemon ends`() throws {
        let lines = try unit().split(separator: "\n")
        #expect(lines.contains("KillMode=process"))
        #expect(lines.contains("Delegate=yes"))
    }

    /// If the daemon started first, a volume on a network file system would be an empty directory.
    @Test func `the daemon starts after the network's file systems`() throws {
        let after = try unit().split(separator: "\n").filter { $0.hasPrefix("After=") }
            .flatMap { $0.dropFirst("After=".count).split(separator: " ") }
        #expect(after.contains("remote-fs.target"))
    }

    /// systemd gives up after five starts within ten seconds, unless it is told otherwise.
    @Test func `systemd never stops restarting the daemon`() throws {
        let sections = try unit().components(separatedBy: "\n[")
        let general = try #require(sections.first { $0.hasPrefix("Unit]") })
        #expect(general.contains("\nStartLimitIntervalSec=0\n"))
        let service = try #require(sections.first { $0.hasPrefix("Service]") })
        #expect(service.contains("\nRestart=on-failure\nRestartSec=5\n"))
    }

    @Test func `the unit has a place for options`() throws {
        #expect(try unit().contains("\nEnvironmentFile=-/etc/default/magpie\n"))
    }

    @Test(
        .enabled(
            if: FileManager.default.isExecutableFile(atPath: OperatorTests.analyzer),
            "the unit is verified where systemd is"))
    func `systemd finds no fault with the unit`() async throws {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-unit-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        // Point the unit at the daemon in the build folder.
        let here = try unit().replacing("/usr/bin/daemon", with: Program.path("daemon").string)
        let path = folder.appendingPathComponent("magpie.service")
        try Data(here.utf8).write(to: path)
        // The systemd unit refers to a man page that is not installed here; `InstallTests` checks
        // that page.
        let result = try await Program.run(
            OperatorTests.analyzer, ["verify", "--man=no", path.path])
        #expect(result.code == 0 && result.errors.isEmpty, "\(result.errors)")
    }

    @Test func `the unit lets tasks lock their memory`() throws {
        #expect(try unit().contains("\nLimitMEMLOCK=8M:infinity\n"))
    }

    /// Uses a fake service for generating GPU (CDI) specs, with the same systemd ordering as the
    /// unit in NVIDIA's toolkit 1.19.0.
    ///
    /// The second test case adds an ordering cycle, to show that the check detects cycles.
    @Test(
        .enabled(
            if: FileManager.default.isExecutableFile(atPath: OperatorTests.analyzer),
            "the unit is verified where systemd is"),
        arguments: ["", "After=nvidia-cdi-refresh.service\n"])
    func `the machine boots with a CDI service that starts last`(added: String) async throws {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-unit-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let units = [
            "magpie.service": try unit().replacing("/usr/bin/daemon", with: "/bin/true")
                .replacing("[Unit]\n", with: "[Unit]\n" + added),
            "nvidia-cdi-refresh.service":
                "[Unit]\nAfter=multi-user.target\n[Service]\nType=oneshot\nExecStart=/bin/true\n",
            "multi-user.target": "[Unit]\nWants=magpie.service nvidia-cdi-refresh.service\n",
            "sysinit.target": "[Unit]\nDefaultDependencies=no\n",
        ]
        for (name, text) in units { try Data(text.utf8).write(to: folder.appending(path: name)) }
        let result = try await Program.run(
            OperatorTests.analyzer, ["verify", "--man=no", folder.path + "/multi-user.target"],
            environment: ["SYSTEMD_UNIT_PATH": folder.path])
        #expect(result.errors.contains("ordering cycle") == !added.isEmpty, "\(result.errors)")
    }

    @Test(.needsNode) func `the doctor's exit code follows from what it finds`() async throws {
        struct Finding: Decodable {
            let subject: String
            let level: String
        }
        let doctor = [
            "doctor", "--data-dir", FileManager.default.temporaryDirectory.path + "/none",
        ]
        let result = try await Program.run("daemon", doctor + ["-o", "json"])
        let findings = try JSONDecoder().decode([Finding].self, from: Data(result.output.utf8))
        #expect(findings.contains { $0.subject == "cgroups" })
        #expect(result.code == (findings.contains { $0.level == "error" } ? 1 : 0))
        let text = try await Program.run("daemon", doctor)
        #expect(text.code == result.code)
        #expect(text.output.split(separator: "\n").count == findings.count)
        if TestCluster.canRunContainers { #expect(result.code == 0, "\(text.output)") }
    }
}
