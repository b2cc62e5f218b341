import ArgumentParser
import ControlAPI
import Foundation
import Testing

@testable import APIClient
@testable import Client
@testable import Console
@testable import Submission
@testable import Workspace

@Suite struct RunInputTests {
    @Test func `environment files apply in order, and --env last`() throws {
        let base = FileManager.default.temporaryDirectory.path + "/magpie-\(UUID().uuidString)"
        defer { for name in ["a", "b"] { unlink(base + name) } }
        try Data([0x23, 0xE9, 0x0D] + "A=1\rB=1\rPATH \r".utf8).write(to: URL(filePath: base + "a"))
        try "\u{FEFF}B=2\r\nC=\u{301}é".data(using: .utf16LittleEndian)?
            .write(to: URL(filePath: base + "b"))
        let arguments = try TaskArguments.parse([
            "-e", "D=\u{301}", "--env-file", base + "a", "--env-file", base + "b",
        ])
        let path = try #require(ProcessInfo.processInfo.environment["PATH"])
        #expect(
            try arguments.variables() == [
                "A=1", "B=1", "PATH=\(path)", "B=2", "C=\u{301}é", "D=\u{301}",
            ])
    }

    @Test func `run reads the spellings of Kubernetes and Slurm`() throws {
        let spec = try RunCommand.parse([
            "--cpus", "500m", "--memory", "512Mi", "--timeout", "1-00:00:00", "--grace", "01:30",
            "true",
        ]).request().checkedSpec()
        #expect(spec.cpus == 0.5)
        #expect(spec.memory == 512 << 20)
        #expect(spec.timeoutSeconds == 86_400)
        #expect(spec.graceSeconds == 90)
    }

    @Test func `columns are as wide as their escaped cells`() {
        var table = Table(header: ["A", "B"])
        table.rows.append(["\u{1B}", "x\r\n"])
        #expect(table.lines == ["A     B", #"\x1b  x\r\n"#])
    }

    @Test(
        arguments: [
            (["echo a | wc -c"], "a: command not found", "sh -c 'echo a | wc -c'"),
            (["A=1", "env"], "a: command not found", "sh -c 'A=1 env'"),
            (["cd", "/tmp"], "a: command not found", "sh -c 'cd /tmp'"),
            (["pyhton", "a b"], "a: command not found", nil), (["/my program"], "", nil),
        ] as [([String], String, String?)])
    func `only shell syntax gets the hint`(command: [String], reason: String, advice: String?) {
        let isMissing = TaskCause.all(in: reason, exitCode: 127) == [.programMissing]
        let hint = isMissing ? ShellHint.text(for: command, invocation: "@") : nil
        #expect(hint?.components(separatedBy: "@ ").last == advice)
    }
}
