import Model
import Testing

@Suite struct OutcomeReasonTests {
    private static func tree(_ byte: UInt8) throws -> FileTree {
        let digest = try #require(BlobDigest([UInt8](repeating: byte, count: 32)))
        return FileTree(digest: digest, sizeBytes: .max, entryCount: .max)
    }

    @Test func `the longest reason leaves room for the longest outputs`() throws {
        let failure = String(repeating: "x", count: OutcomeReason.failureSizeBytesMax)
        let outputs = AttemptOutputs(
            files: try Self.tree(1), log: try Self.tree(2), failure: failure)
        let text = String(repeating: "é", count: OutcomeReason.sizeBytesMax)
        let outcome = TaskOutcome(kind: .failed, reason: OutcomeReason(text, outputs: outputs))
        let read = try TaskOutcome(decoding: outcome.encoded).reason
        #expect(read.outputs == outputs)
        #expect(!read.text.isEmpty && text.hasPrefix(read.text))
    }

    @Test(arguments: [0, 58, 600])
    func `marks and the cause of every remark fit beside the longest trees`(textSize: Int) throws {
        var outputs = AttemptOutputs(files: try Self.tree(1), log: try Self.tree(2))
        outputs.marks = try Self.tree(3)
        outputs.inputNotice = String(repeating: "n", count: textSize)
        // Only nodes of earlier releases make these two.
        let causes = OutputRemark.Cause.allCases.filter { $0 != .homeFiles && $0 != .homeSettings }
        outputs.remarks = causes.map { OutputRemark($0, detail: "'a/b'") }
        let reason = try OutcomeReason(decoding: OutcomeReason("", outputs: outputs).encoded)
        #expect(reason.outputs.marks == outputs.marks)
        #expect(reason.outputs.remarks.map(\.cause) == causes)
        #expect((reason.outputs.remarks == outputs.remarks) == (textSize < 600))
    }

    @Test func `text from a task cannot pose as outputs`() throws {
        let real = OutcomeReason("not found", outputs: AttemptOutputs(files: try Self.tree(1)))
        let forged = String(decoding: real.bytes, as: UTF8.self)
        #expect(OutcomeReason(forged).outputs.isEmpty)
        #expect(("\(forged)" as OutcomeReason).outputs.isEmpty)
        #expect(OutcomeReason("", outputs: AttemptOutputs(failure: forged)).outputs.files == nil)
    }

    @Test func `unknown fields are skipped, and kept`() throws {
        let stored = "gone\0zlater\0fnot-a-tree"
        let read = try OutcomeReason(decoding: OutcomeReason(stored: stored).encoded)
        #expect(read.text == "gone" && read.outputs.isEmpty)
        #expect(read.bytes == Array(stored.utf8) && read != "gone")
    }

    @Test func `reasons that only look the same differ`() {
        #expect(OutcomeReason("\u{E9}") != OutcomeReason("e\u{301}"))
    }

    @Test func `a reason at its bound is read, and a longer one is not`() throws {
        func encoded(_ count: Int) -> [UInt8] {
            var writer = ByteWriter()
            writer.string(String(repeating: "x", count: count))
            return writer.bytes
        }
        #expect(try OutcomeReason(decoding: encoded(512)).bytes.count == 512)
        #expect(throws: CodecError.self) { try OutcomeReason(decoding: encoded(513)) }
    }

    @Test(arguments: [(1, ""), (17, " (17 preemptions so far)")] as [(UInt32, String)])
    func `a preemption has fixed bytes, and is found before a note`(count: UInt32, tail: String) {
        let task = TaskID(Wide128(high: 1, low: 2))
        let stored = "preempted for 00000000-0000-0001-0000-000000000002" + tail
        #expect(OutcomeReason(.preempted(for: task, count: count)).text == stored)
        for text in [stored, stored + "; 3 limits are not enforced", stored + "\0u"] {
            let reason = OutcomeReason(stored: text)
            #expect(reason.preempted?.task == task && reason.preempted?.count == count)
            #expect(reason.message == reason.text)
        }
        #expect(OutcomeReason("preempted for nobody").preempted == nil)
    }

    @Test(
        arguments: [
            ("canceled", .canceled), ("timedOut", .timedOut), ("handedBack", .handedBack),
            ("drained", .drained), ("withdrawn", .withdrawn), ("forfeited", .forfeited),
            ("outOfMemory", .outOfMemory), ("displaced", .displaced), ("filledDisk", .filledDisk),
            ("tooManyProcesses", .tooManyProcesses), ("preempted", nil), ("preempted x", nil),
            (
                "preempted 00000000-0000-0001-0000-000000000002",
                .preempted(for: TaskID(Wide128(high: 1, low: 2)))
            ),
        ] as [(String, EndCause?)])
    func `an end cause is stored under a fixed name`(text: String, cause: EndCause?) {
        #expect(EndCause(text: text) == cause && (cause?.text ?? text) == text)
    }

    @Test func `a checkpoint and a start have fixed bytes, and fit beside the longest outputs`()
        throws
    {
        var outputs = AttemptOutputs()
        outputs.checkpoint = Checkpoint(
            token: FencingToken(generation: .max, index: .max), sequence: Checkpoint.finalSequence,
            tree: try Self.tree(1), time: WallTime(milliseconds: 1_800_000_000_000))
        let start = CheckpointStart(time: WallTime(milliseconds: 5), caveat: .unconfirmed)
        let stored =
            "x\0c4294967295:\(UInt64.max):281474976710656:1800000000000:"
            + "\(String(repeating: "01", count: 32)):\(UInt64.max):\(UInt64.max)\0b5:unconfirmed"
        #expect(OutcomeReason("x", outputs: outputs, start: start).bytes == Array(stored.utf8))
        #expect(OutcomeReason(stored: "\0b:").start == CheckpointStart(time: nil))
        // Add a storage failure too. An attempt with such a failure has no tree of output files.
        outputs.log = try Self.tree(2)
        outputs.failure = String(repeating: "x", count: OutcomeReason.failureSizeBytesMax)
        let longest = OutcomeReason(
            String(repeating: "x", count: 512), outputs: outputs, start: start)
        let read = try OutcomeReason(decoding: longest.encoded)
        #expect(read.outputs == outputs && read.start == start)
    }

    // MARK: The bytes that version 0.2.0 wrote

    @Test(
        arguments: [
            (.timedOut("5.0 s"), "used up its run time of 5.0 s"),
            (.outOfMemory("it ran out"), "out of memory: it ran out"),
            (.inputsMissing("no node"), "could not fetch the task's input files: no node"),
            (.imageMissing(digest: "0a1b", "no node"), "the image 0a1b can't be had: no node"),
            (.memberCanceled("on request"), "canceled while it waited: on request"),
        ] as [(OutcomeReason.Cause, String)])
    func `a cause has its released bytes`(cause: OutcomeReason.Cause, stored: String) {
        #expect(OutcomeReason(cause.text).bytes == Array(stored.utf8))
        #expect(OutcomeReason(stored: stored).cause == cause)
        #expect(OutcomeReason(stored: stored + "\0u").cause == cause)
        #expect(OutcomeReason(stored: "x " + stored).cause == nil)
    }

    @Test(
        arguments: [
            (.paused, "skipped (paused): the schedule was paused"),
            (.overlap, "skipped (overlap): an earlier run had not ended"),
            (.missed, "skipped (missed): no node started it before the next run was due"),
            (.deadline, "skipped (deadline): no node started it in time"),
            (.removed, "skipped (removed): the schedule was removed"),
        ] as [(OutcomeReason.Skip, String)])
    func `a skip has its released bytes, and no others`(skip: OutcomeReason.Skip, stored: String) {
        let label = "; later runs skipped with it: "
        for (count, text) in [(0, stored), (178, stored + label + "178")] as [(UInt64, String)] {
            #expect(OutcomeReason(.skipped(skip, laterRuns: count)).bytes == Array(text.utf8))
            #expect(OutcomeReason(stored: text).cause == .skipped(skip, laterRuns: count))
        }
        for end in [".", "\0u", label, label + "0", label + "01", label + "+1", " 1"] {
            #expect(OutcomeReason(stored: stored + end).cause == nil, "\(end)")
        }
    }

    @Test func `outputs have their released bytes`() throws {
        var outputs = AttemptOutputs(
            files: try Self.tree(1), log: try Self.tree(2), failure: "full")
        (outputs.isLogUnstored, outputs.failedMembers) = (true, MemberBitmap([0, 2]))
        let sizes = ":18446744073709551615:18446744073709551615"
        let (files, log) = (String(repeating: "01", count: 32), String(repeating: "02", count: 32))
        let stored = "why\0f\(files)\(sizes)\0l\(log)\(sizes)\0u\0m5\0efull"
        let outcome = TaskOutcome(
            kind: .failed, exit: ExitStatus(code: 1), reason: OutcomeReason("why", outputs: outputs)
        )
        #expect(outcome.encoded == [3, 1, 2, 0, UInt8(stored.utf8.count), 1] + Array(stored.utf8))
        #expect(OutcomeReason(stored: stored).outputs == outputs)
    }

    @Test func `later fields follow the released ones`() {
        var outputs = AttemptOutputs(failure: "full")
        (outputs.isFromRow, outputs.overwritten, outputs.inputNotice) = (true, "a", "b")
        let stored = OutcomeReason(stored: "why\0r\0efull\0oa\0nb")
        #expect(OutcomeReason("why", outputs: outputs) == stored && stored.outputs == outputs)
    }

    @Test(arguments: [
        ("the image 0a1b can't be had: no node\0u", "could not fetch image 0a1b: no node"),
        // Released clients match these two texts to choose their exit code and advice.
        ("used up its run time of 5.0 s; a note", "used up its run time of 5.0 s; a note"),
        ("out of memory: it ran out", "out of memory: it ran out"),
        ("its node was lost\0u", "its node was lost"), ("\0u", ""),
    ])
    func `users are shown the message`(stored: String, message: String) {
        #expect(OutcomeReason(stored: stored).message == message)
    }

    @Test func `a time-out names the spec's limit`() {
        var spec = TaskSpec(command: ["a"])
        spec.timeout = .seconds(5)
        #expect(OutcomeReason.Cause(timeoutOf: spec) == .timedOut("5.0 s"))
    }
}
