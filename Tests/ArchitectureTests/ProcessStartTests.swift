import Testing

/// Only `Invocation` may start processes, because it controls what a child process inherits.
@Suite struct ProcessStartTests {
    @Test func `only the system module starts a process`() {
        for file in SourceTree.files(below: "Sources")
        where !file.path.hasPrefix("Sources/OperatingSystem/") {
            for (index, line) in file.lines.enumerated() where Self.startsProcess(line) {
                Issue.record("\(file.path):\(index + 1) starts a process: use Invocation")
            }
        }
    }

    @Test func `the check distinguishes a process start from a similar name`() {
        let starts = [
            "let tar = Process()", "posix_spawnp(", "Glibc.execv(a, b)", "import Subprocess",
        ]
        #expect(starts.allSatisfy(Self.startsProcess))
        #expect(
            !["JobProcess(words)", #""execve(): x""#, "// popen()"].contains(
                where: Self.startsProcess))
    }

    /// Calls that start a process; Swift itself forbids `fork` and `vfork`.
    private static let names: Set<Substring> = [
        "Process()", "Subprocess", "magpie_start(", "posix_spawn(", "posix_spawnp(", "popen(",
        "execv(", "execve(", "execvp(", "execvpe(", "fexecve(",
    ]

    private static func startsProcess(_ line: String) -> Bool {
        let code = line.prefix { $0 != "\"" && $0 != "/" }
        return code.split { !$0.isLetter && $0 != "_" }.contains { word in
            (0...2).contains { names.contains(word + code[word.endIndex...].prefix($0)) }
        }
    }
}
