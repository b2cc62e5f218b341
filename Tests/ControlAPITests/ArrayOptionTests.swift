import ControlAPI
import Foundation
import Model
import Testing

/// Index ranges, and the task options `array` and `dependencies`.
@Suite struct ArrayOptionTests {
    private static let parent = "019a0000-0000-7000-8000-000000000001"
    private static let entries =
        #""entries":{"digest":"sha256:\#(String(repeating: "a", count: 64))","size_bytes":9,"entries":1}"#

    private func spec(_ fields: String) throws -> TaskSpec {
        let json = #"{"command":["x"],\#(fields)}"#
        return try JSONDecoder().decode(SpecView.self, from: Data(json.utf8)).spec()
    }

    @Test(arguments: [
        ("7", "7"), ("0-3", "0-3"), (" 9 ,\t1 - 3,\n", "1-3,9"), ("1-10:4", "1-9:4"),
        ("5-9,1-6,7", "1-9"), ("1-9:2,2-10:2", "1-10"), ("007", "7"), ("3-3:9", "3"),
        ("1-10000000,5-9999999:2,1-10000000", "1-10000000"),
        ("1-19999995:2,19999998", "1-19999995:2,19999998"),
        ("4294967290-4294967295:2,4294967295", "4294967290-4294967294:2,4294967295"),
        ("0-4294967295:4294967295", "0,4294967295"),
    ])
    func `ranges are sorted and merged`(text: String, merged: String) throws {
        #expect(try IndexRanges(text).indices.description == merged)
    }

    @Test func `any ranges give the union of their indices`() throws {
        var random = SeededGenerator(seed: 26)
        for _ in 0..<300 {
            var expected: Set<UInt32> = []
            let ranges = (0..<Int.random(in: 1...5, using: &random)).map { _ in
                let first = UInt32.random(in: 0...40, using: &random)
                let last = first + UInt32.random(in: 0...40, using: &random)
                let step = Int.random(in: 1...6, using: &random)
                expected.formUnion(stride(from: first, through: last, by: step))
                return "\(first)-\(last):\(step)"
            }
            let text = ranges.joined(separator: ",")
            #expect(try Array(IndexRanges(text).indices) == expected.sorted(), "\(text)")
        }
    }

    @Test(arguments: [
        ("", "empty"), (" , ", "empty"), ("9-1", "write 1-9"), ("1-9:0", "step of 0"),
        ("-3", "negative"), ("-3-5", "negative"), ("1--5", "negative"), ("1-", "'1-' is not"),
        ("1,a-b", "'a-b' is not"), ("1 2", "commas"), ("1..9", "FIRST-LAST"), ("5:2", "is not"),
        ("1-9:-1", "is not"), ("1-9:2:3", "is not"), ("+1", "is not"), ("\u{1B}", #"'\x1b'"#),
        ("4294967296", "too large"), ("1-99999999999999999999999", "too large"),
        ("0-10000000", "at most 10000000 members"), ("0-4294967295", "several arrays"),
        ("1-9%0", "1 to 16384"), ("1-9%2,10", "must come last"),
    ])
    func `a bad range is refused with its cause`(text: String, words: String) {
        let error = #expect(throws: InvalidInput.self) { try IndexRanges(text) }
        #expect(error?.description.contains(words) == true)
    }

    @Test func `scattered and overlapping ranges are bounded`() throws {
        func pairs(_ count: Int) -> String {
            (0..<count).map { "\(5 * $0)-\(5 * $0 + 1)" }.joined(separator: ",")
        }
        #expect(try IndexRanges(pairs(MemberIndices.runsMax)).indices.count == 65_536)
        let entangled = (0..<500).map { "\($0)-9000000:500" }.joined(separator: ",")
        for (text, words) in [(pairs(32_769), "separate ranges"), (entangled, "overlap")] {
            let error = #expect(throws: InvalidInput.self) { try IndexRanges(text) }
            #expect(error?.description.contains(words) == true)
        }
    }

    @Test func `the options arrive, and are shown without the entries' digest`() throws {
        let spec = try spec(
            #""array":{"indices":"1-9%3","chunk":4,"max_failures":2,\#(Self.entries)},"#
                + #""dependencies":[{"task":"\#(Self.parent)","upload":"out"}]"#)
        let shown = SpecView(spec)
        let entries = TreeView(digest: nil, sizeBytes: 9, entries: 1)
        #expect(
            shown.array
                == ArrayView(
                    indices: "1-9", entries: entries, chunk: 4, maxParallel: 3, maxFailures: 2))
        #expect(
            shown.dependencies
                == [DependencyView(task: Self.parent, condition: "success", upload: "out")])
        #expect(spec.array?.entries != nil && spec.files != nil)
    }

    static let refused: [(String, String)] = [
        (#""array":{"indices":"3-1"}"#, "array: '3-1'"),
        (#""array":{"indices":"1","chunk":1025}"#, "array.chunk: 1025"),
        (#""array":{"indices":"1","max_parallel":0}"#, "array.max_parallel: 0"),
        (#""array":{"indices":"1%2","max_parallel":3}"#, "array.max_parallel: 3 differs"),
        (#""array":{"indices":"1","max_failures":10001}"#, "array.max_failures: 10001"),
        (#""array":{"indices":"0-4000000","chunk":2}"#, "chunk size of 3"),
        (#""array":{"indices":"0-3",\#(entries)}"#, "index 0"),
        (#""array":{"indices":"1025",\#(entries)}"#, "beyond the last entry"),
        (#""array":{"indices":"1"},"stdin":true"#, "stdin: "),
        (#""array":{"indices":"1"},"terminal":{"rows":1,"columns":1}"#, "terminal: "),
        (#""array":{"indices":"1"},"restart":"always""#, "restart: "),
        (#""dependencies":[{"task":"x"}]"#, "dependencies: x is not"),
        (#""dependencies":[{"task":"\#(parent)","condition":"ok"}]"#, "success, any or failure"),
        (#""dependencies":[{"task":"\#(parent)","upload":"../a"}]"#, "outside /work"),
        (
            #""dependencies":[{"task":"\#(parent)"},{"task":"\#(parent)","condition":"failure"}]"#,
            "both succeed and fail"
        ),
    ]

    @Test(arguments: refused)
    func `options that make no sense are refused by name`(fields: String, words: String) {
        let error = #expect(throws: InvalidInput.self) { try spec(fields) }
        #expect(error?.description.contains(words) == true)
    }

    @Test func `a member's name is an ID fragment and an index`() {
        #expect(MemberID("3F-9a_017") == MemberID(array: "3F-9a", index: 17))
        let others = ["3f9a", "_1", "3f_", "3f_+1", "3f_1_2", "step_1", "3f_4294967296"]
        #expect(others.compactMap { MemberID($0) }.isEmpty)
    }
}
