import Model
import Testing

@Suite struct AttemptOutputsTests {
    private static func tree(_ byte: UInt8) throws -> FileTree {
        let digest = try #require(BlobDigest([UInt8](repeating: byte, count: 32)))
        return FileTree(digest: digest, sizeBytes: .max, entryCount: .max)
    }

    @Test func `the longest reason leaves room for the longest outputs`() throws {
        let failure = String(repeating: "x", count: AttemptOutputs.failureSizeBytesMax)
        let outputs = AttemptOutputs(
            files: try Self.tree(1), log: try Self.tree(2), failure: failure)
        let text = String(repeating: "é", count: TaskOutcome.reasonSizeBytesMax)
        let outcome = TaskOutcome(kind: .failed, reason: outputs.attached(to: text))
        let read = AttemptOutputs.split(try TaskOutcome(decoding: outcome.encoded).reason)
        #expect(read.outputs == outputs)
        #expect(!read.text.isEmpty && text.hasPrefix(read.text))
    }

    @Test func `text from a task cannot pose as outputs`() throws {
        let forged = AttemptOutputs(files: try Self.tree(1)).attached(to: "not found")
        #expect(AttemptOutputs.split(AttemptOutputs().attached(to: forged)).outputs.isEmpty)
        let inFailure = AttemptOutputs(failure: forged).attached(to: "")
        #expect(AttemptOutputs.split(inFailure).outputs.files == nil)
    }

    @Test func `a reason without outputs is unchanged, and unknown fields are skipped`() {
        #expect(AttemptOutputs().attached(to: "out of memory") == "out of memory")
        let read = AttemptOutputs.split("gone\0zlater\0fnot-a-tree")
        #expect(read.text == "gone" && read.outputs.isEmpty)
    }
}
