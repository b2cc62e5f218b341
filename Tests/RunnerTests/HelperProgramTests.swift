import TestSupport
import Testing

@testable import OperatingSystem

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct HelperProgramTests {
    @Test func `a program's output and code come back`() throws {
        let result = try Programs.run("/bin/sh", ["-c", "echo out; echo err >&2; exit 3"])
        #expect(result.code == 3)
        #expect(result.output == "out\nerr\n")
    }

    @Test func `a program that hangs is killed`() async throws {
        let result = try await awaitBlocking {
            try Programs.run(
                "/bin/sh", ["-c", "echo begun; exec sleep 1000"], within: .milliseconds(100))
        }
        #expect(result.code == 137)
        #expect(result.output.hasSuffix("timed out or wrote too much output, and was killed"))
    }

    @Test func `a program whose witness has ended is killed, and one that ends is not`()
        async throws
    {
        let (reader, writer) = try Descriptor.pipe()
        writer.close()
        let hung = try await awaitBlocking {
            try Programs.run("/bin/sleep", ["1000"], witness: reader)
        }
        #expect(hung.code == 137)
        let quick = try Programs.run("/bin/sh", ["-c", "echo done"], witness: reader)
        #expect(quick.code == 0)
        #expect(quick.output == "done\n")
    }

    @Test func `a program that is not there is an error`() {
        #expect(throws: SystemError.self) { try Programs.run("/no/such/program", []) }
    }

    @Test func `a line is read up to its end, and no further than the bound`() async throws {
        let (reader, writer) = try Descriptor.pipe()
        #expect(writer.write("first\nsecond\nthird".utf8))
        #expect(reader.readLine(within: patience) == Array("first".utf8))
        #expect(reader.readLine(within: patience, sizeBytesMax: 3) == nil)
        #expect(reader.readLine(within: patience) == Array("ond".utf8))
        let late = try await awaitBlocking { reader.readLine(within: .milliseconds(50)) }
        #expect(late == nil)
        writer.close()
    }

    @Test func `a program that writes without end is killed`() async throws {
        let endless = try await awaitBlocking { try Programs.run("/bin/sh", ["-c", "exec yes"]) }
        #expect(endless.code == 137)
        #expect(endless.output.utf8.count <= Programs.outputSizeBytesMax + 8_192)
    }
}
