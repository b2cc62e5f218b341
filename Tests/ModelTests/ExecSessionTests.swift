import Model
import Testing

/// Tests the size limits of an exec session's buffers, and its wire format.
@Suite struct ExecSessionTests {
    @Test func `output is handed over in order, and again until it is confirmed`() throws {
        var buffer = ExecOutputBuffer()
        func read(_ place: UInt64) -> (runs: [ExecSessionOutput], next: UInt64)? {
            buffer.read(from: place)
        }
        buffer.append(Array("ab".utf8), of: .stdout)
        buffer.append(Array("c".utf8), of: .stderr)
        buffer.append(Array("d".utf8), of: .stderr)
        for _ in 0..<2 {
            let found = try #require(read(0))
            #expect(
                found.runs == [
                    ExecSessionOutput(stream: .stdout, bytes: Array("ab".utf8)),
                    ExecSessionOutput(stream: .stderr, bytes: Array("cd".utf8)),
                ])
            #expect(found.next == 4)
        }
        let rest = try #require(read(3))
        #expect(rest.runs == [ExecSessionOutput(stream: .stderr, bytes: Array("d".utf8))])
        #expect(read(2) == nil, "what was confirmed is forgotten")
        #expect(read(5) == nil, "nothing is there yet")
        let nothing = try #require(read(4))
        #expect(nothing.runs.isEmpty && nothing.next == 4)
    }

    @Test func `output is buffered up to its bound, and not one byte more`() throws {
        var buffer = ExecOutputBuffer()
        let most = ExecOutputBuffer.sizeBytesMax
        buffer.append(Array(repeating: 1, count: most), of: .stdout)
        #expect(buffer.room == 0)
        buffer.append([2], of: .stdout)
        #expect(buffer.end == UInt64(most))
        var place: UInt64 = 0
        while let (runs, next) = buffer.read(from: place), !runs.isEmpty {
            #expect(next - place == UInt64(ExecSessionCommand.chunkSizeBytesMax))
            place = next
        }
        #expect(place == UInt64(most) && buffer.room == most)
    }

    @Test func `a program that keeps switching streams fills the buffer sooner`() {
        var buffer = ExecOutputBuffer()
        for index in 0..<ExecOutputBuffer.runsMax {
            #expect(buffer.room > 0)
            buffer.append([0], of: index.isMultiple(of: 2) ? .stdout : .stderr)
        }
        #expect(buffer.room == 0)
        buffer.append([0], of: .stdout)
        #expect(buffer.end == UInt64(ExecOutputBuffer.runsMax))
    }

    @Test func `repeated input changes nothing, and input after a gap is refused`() {
        var buffer = ExecInputBuffer()
        func take(_ bytes: [UInt8], _ place: UInt64, _ isEnd: Bool) -> Bool {
            buffer.take(bytes, at: place, isEnd: isEnd)
        }
        #expect(take([1, 2, 3], 0, false))
        #expect(take([1, 2, 3], 0, false))
        #expect(take([2, 3, 4], 1, false))
        #expect(buffer.waiting == [1, 2, 3, 4] && buffer.taken == 4)
        #expect(!take([9], 5, false), "a byte is missing")
        #expect(!take([9], .max, false))
        #expect(take([4], 3, true))
        #expect(buffer.isEnded && buffer.waiting == [1, 2, 3, 4])
        #expect(!take([5], 4, false), "nothing follows the end")
        #expect(take([], 4, true))
        buffer.passed(3)
        #expect(buffer.waiting == [4] && buffer.taken == 4)
    }

    @Test func `input is buffered up to its bound, together with its end`() {
        var buffer = ExecInputBuffer()
        func take(_ bytes: [UInt8], _ place: UInt64, _ isEnd: Bool) -> Bool {
            buffer.take(bytes, at: place, isEnd: isEnd)
        }
        let most = ExecInputBuffer.sizeBytesMax
        #expect(take(Array(repeating: 1, count: most - 1), 0, false))
        #expect(buffer.hasRoom)
        #expect(take([2, 3], UInt64(most - 1), true))
        #expect(buffer.taken == UInt64(most) && !buffer.hasRoom && !buffer.isEnded)
        buffer.passed(most)
        #expect(take([3], UInt64(most), true))
        #expect(buffer.isEnded && buffer.waiting == [3])
    }

    private static var program: ExecProgram {
        var program = ExecProgram(command: ["sh", "-c", "true"])
        program.environment = ["A=b"]
        program.workingDirectory = "/tmp"
        program.user = "1:2"
        program.hasInput = true
        program.terminal = TerminalSize(rows: 24, columns: .max)
        return program
    }

    private static let commands: [ExecSessionCommand] = [
        .open(.input), .open(.program(program)), .open(.program(ExecProgram(command: ["a"]))),
        .read(from: .max, waitAtMost: ExecSessionCommand.readWaitMax),
        .write([1, 2], at: 7, isEnd: true),
        .write(
            Array(repeating: 0, count: ExecSessionCommand.chunkSizeBytesMax), at: 0, isEnd: false),
        .resize(TerminalSize(rows: 1, columns: 2)), .close,
    ]

    private static let answers: [ExecSessionReply] = [
        .opened(inputAt: 5), .taken(upTo: .max), .done, .refused(.gone, "why"),
        .refused(.noInput, "the input was closed"),
        .output([], next: 3, end: nil), .output([], next: 3, end: .exited(-1)),
        .output(
            [
                ExecSessionOutput(stream: .stderr, bytes: [1]),
                ExecSessionOutput(stream: .stdout, bytes: [2]),
            ],
            next: 2, end: .failed(ContainerFailure(code: 127, message: "none"))),
    ]

    @Test func `commands and answers round-trip`() throws {
        for command in Self.commands {
            var writer = ByteWriter()
            command.encode(into: &writer)
            #expect(try ExecSessionCommand(decoding: writer.bytes) == command)
        }
        for answer in Self.answers {
            var writer = ByteWriter()
            answer.encode(into: &writer)
            #expect(try ExecSessionReply(decoding: writer.bytes) == answer)
        }
    }

    @Test func `a refusal of input travels in the form that released nodes know`() {
        let bytes = [5, 1, 8] + Array("no input".utf8)
        #expect(ExecSessionReply.refused(.noInput, "no input").encoded == bytes)
        #expect(throws: CodecError.self) { try ExecSessionReply(decoding: [5, 4, 0]) }
    }

    @Test func `oversized messages are refused`() {
        var long = ExecProgram(command: ["a"])
        long.environment = Array(repeating: "a=b", count: ExecProgram.listCountMax + 1)
        var large = ExecProgram(command: ["a"])
        large.command += Array(
            repeating: String(repeating: "x", count: ExecProgram.textSizeBytesMax), count: 2)
        for command: ExecSessionCommand in [
            .open(.program(long)), .open(.program(large)),
            .open(.program(ExecProgram(command: []))),
            .write(
                Array(repeating: 0, count: ExecSessionCommand.chunkSizeBytesMax + 1), at: 0,
                isEnd: false),
            .read(from: 0, waitAtMost: ExecSessionCommand.readWaitMax + .nanoseconds(1)),
        ] {
            var writer = ByteWriter()
            command.encode(into: &writer)
            #expect(throws: CodecError.self) { try ExecSessionCommand(decoding: writer.bytes) }
        }
        var writer = ByteWriter()
        let half = Array(repeating: UInt8(0), count: ExecSessionCommand.chunkSizeBytesMax / 2 + 1)
        ExecSessionReply.output(
            [
                ExecSessionOutput(stream: .stdout, bytes: half),
                ExecSessionOutput(stream: .stderr, bytes: half),
            ],
            next: 0, end: nil
        ).encode(into: &writer)
        #expect(throws: CodecError.self) { try ExecSessionReply(decoding: writer.bytes) }
    }

    @Test func `arbitrary bytes are read or refused`() {
        var random = SeededGenerator(seed: 11)
        for _ in 0..<20_000 {
            let count = Int(random.next() % 24)
            let bytes = (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            _ = try? ExecSessionCommand(decoding: bytes)
            _ = try? ExecSessionReply(decoding: bytes)
        }
    }
}
