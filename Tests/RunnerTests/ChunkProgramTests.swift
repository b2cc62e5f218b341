import FileTrees
import Glibc
import Model
import ProtocolInspection
import TestSupport
import Testing

@testable import Runner

/// Tests `magpie-chunk` without a container, and `ChunkLog` on its output.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ChunkProgramTests {
    private let folder: TemporaryFolder

    init() throws { folder = try TemporaryFolder() }

    /// Runs one array member for each entry, in the test's folder, and returns the exit code and
    /// the raw output.
    private func run(
        _ command: [String], _ entries: [String], timeout: Duration? = nil
    ) throws -> (code: Int32, bytes: [UInt8]) {
        var generator = SystemRandomNumberGenerator()
        let chunk = ChunkSpec(
            array: TaskID(at: WallTime(milliseconds: 1), using: &generator), number: 0,
            indices: MemberIndices(1...UInt32(entries.count)),
            entries: FileTree(digest: BlobDigest(hashing: [0]), sizeBytes: 0, entryCount: 0),
            memberTimeout: timeout)
        let (members, log) = (folder.path + "/members", folder.path + "/log")
        Files.remove(members)
        let file = MemberFile(
            chunk: chunk, stopSignal: SIGUSR1, grace: timeout ?? .zero, workFolder: nil)
        try file.write(to: members) { add in
            for (index, entry) in zip(chunk.indices, entries) { try add(index, Array(entry.utf8)) }
        }
        let output = try Files.open(log, O_WRONLY | O_CREAT | O_TRUNC)
        var program = Invocation(helper: try Programs.own("magpie-chunk"), [members] + command)
        (program.directory, program.output, program.errors) = (folder.path, output, output)
        let process = try program.start()
        return (process.wait().code, Files.read(log) ?? [])
    }

    /// Parses a log that arrives in pieces, split regardless of line boundaries.
    private func parse(_ bytes: [UInt8], count: Int, isResumed: Bool = false) -> ChunkTranscript {
        let entries = stride(from: 0, to: bytes.count, by: 777).map {
            LogEntry(
                stream: .stdout, time: WallTime(milliseconds: 0),
                bytes: Array(bytes[$0...].prefix(777)))
        }
        return ChunkTranscript(entries, memberCount: count, isResumed: isResumed)
    }

    @Test func `each member has its own result, and leaves nothing to the next`() throws {
        let leftover = "setsid sh -c 'echo $$ >pid; exec sleep 1000' & until [ -s pid ]; do :; done"
        let rows = [
            ("echo $MAGPIE_ARRAY_INDEX; printf b >&2; exit 3", "3 exited 1\n|b"),
            (#"printf %s "$MAGPIE_ENTRY""#, #"0 exited printf %s "$MAGPIE_ENTRY"|"#),
            ("", "0 exited |"), ("kill 0", "143 exited |"), ("kill -USR1 $PPID", "0 exited |"),
            ("readlink /proc/$$/fd/0; ls /proc/$$/fd", "0 exited /dev/null\n0\n1\n2\n|"),
            ("echo x >/dev/stderr", "0 exited |x\n"), (leftover, "0 exited |"),
            ("test -e /proc/$(cat pid)", "1 exited |"),
        ]
        let (code, bytes) = try run(["sh", "-c", "{}"], rows.map(\.0))
        let transcript = parse(bytes, count: rows.count)
        #expect(transcript.results == rows.map(\.1))
        #expect(code == 1)
        let ends = transcript.log.ends.compactMap { $0 }
        let times = ends.flatMap { [$0.started.milliseconds, $0.ended.milliseconds] }
        #expect(times == times.sorted() && times[0] > 1_700_000_000_000)
    }

    @Test func `a program that cannot run fails its member with the usual code`() throws {
        for (name, text) in [("plain", ""), ("bare", "true\n"), ("orphan", "#!/no/such\n")] {
            try Files.write(Array(text.utf8), to: "\(folder.path)/\(name)")
            if name != "plain" { makeExecutable("\(folder.path)/\(name)") }
        }
        let rows = [
            ("no-such", "127 exited |no-such: command not found"), ("", "127"),
            ("./plain", "126 exited |./plain: cannot be executed"), ("/", "126"),
            ("./bare", "126 exited |./bare: not an executable"),
            ("./orphan", "126 exited |./orphan: its interpreter"), ("true", "0"),
        ]
        let results = parse(try run(["{}"], rows.map(\.0)).bytes, count: rows.count).results
        for (row, result) in zip(rows, results) { #expect(result.hasPrefix(row.1), "\(result)") }
    }

    @Test func `a member that times out is stopped, then killed, and fails in any case`() throws {
        let scripts = [
            "trap 'exit 0' USR1; sleep 1000 & wait", "trap '' USR1; exec sleep 1000", "true",
        ]
        let (code, bytes) = try run(["sh", "-c", "{}"], scripts, timeout: .seconds(2))
        let expected = ["0 timedOut |", "137 timedOut |", "0 exited |"]
        #expect(parse(bytes, count: 3).results == expected)
        #expect(code == 1)
    }

    @Test func `any output round-trips exactly, and bytes lost in a gap are counted`() throws {
        let imitation = ChunkLog.frame(Array("e1,1,1,9,0,0;o2,1,1,0;forged".utf8))
        let content = imitation + (0..<100_000).map { UInt8(truncatingIfNeeded: $0 * 7) }
        try Files.write(content, to: folder.path + "/data")
        let (_, bytes) = try run(["sh", "-c", "{}"], (0..<3).map { "cat data; exit \($0)" })
        let whole = parse(bytes, count: 3)
        let isExact = whole.output == [content, content, content]
        #expect(isExact && whole.missingSizes == [0, 0, 0])
        let tail = Array(bytes.suffix(64 << 10))
        let holed = Array(bytes.prefix(50_000)) + Array(bytes.dropFirst(150_000))
        for part in [tail, holed] {
            let cut = parse(part, count: 3)
            let sizes = zip(cut.output, cut.missingSizes).map { $0.count + Int($1) }
            #expect(sizes == Array(repeating: content.count, count: 3))
            #expect(cut.log.ends == whole.log.ends && cut.endCount == 3)
            let isTailExact = content.suffix(50_000) == cut.output[2].suffix(50_000)
            #expect(isTailExact && cut.missingSizes[0] > 0)
        }
        #expect(parse(tail, count: 3, isResumed: true).missingSizes == [0, 0, 0])
        // Parse only the tail of a truncated log, as if the chunk was killed while its last array
        // member ran.
        let killed = parse(Array(bytes.dropLast(10_000).suffix(64 << 10)), count: 3)
        #expect(killed.log.ends == whole.log.ends.prefix(2) + [nil] && killed.log.running == 2)
    }

    @Test func `silent members share lines, so a full chunk's log tail has every result`()
        throws
    {
        let count = ArraySpec.chunkSizes.upperBound
        let (code, bytes) = try run(["true"], Array(repeating: "", count: count))
        let lineCount = bytes.count { $0 == UInt8(ascii: "\n") }
        #expect(code == 0 && lineCount < count / 2)
        #expect(parse(Array(bytes.suffix(20 << 10)), count: count).endCount == count)
    }

    @Test func `a list of members from another version is refused`() throws {
        try Files.write(Array("2\0".utf8), to: folder.path + "/members")
        let program = try Programs.own("magpie-chunk")
        let result = try Programs.run(program, [folder.path + "/members", "true"])
        #expect(result.code == 125 && result.output.contains("another version"))
    }
}
