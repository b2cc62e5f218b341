import ArgumentParser
import Foundation
import Model
import Testing

@testable import Daemon

@Suite struct SettingSpellingTests {
    @Test func `the daemon reads the spellings of Kubernetes and Slurm`() throws {
        let settings = try DaemonSettings([
            "cpus": ["1001m"], "memory": ["2Gi"], "retain": ["1-00:00:00"], "label": ["a=\u{301}"],
        ])
        #expect(settings.capacity.cpuMillis == 1_001)
        #expect(settings.capacity.memoryBytes == 2 << 30)
        #expect(settings.retention == .seconds(86_400))
        #expect(settings.labels == ["a=\u{301}"])
    }

    @Test func `several configuration files are read in order`() throws {
        let base = FileManager.default.temporaryDirectory.path + "/magpie-\(UUID().uuidString)"
        defer { for name in ["a", "b"] { unlink(base + name) } }
        for name in ["a", "b"] {
            try Data("name = \(name)\nlabel = \(name)=1\n".utf8).write(
                to: URL(filePath: base + name))
        }
        let options = try DaemonOptions.parse(["--config", base + "a", "--config", base + "b"])
        let settings = try DaemonSettings(given: options.given)
        #expect(settings.name == "b")
        #expect(settings.labels == ["a=1", "b=1"])
    }
}
