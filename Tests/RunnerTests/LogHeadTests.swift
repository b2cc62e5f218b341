import CShims
import Foundation
import Model
import TestSupport
import Testing

@testable import Runner

/// When a log is trimmed for being too long, its beginning is kept.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct LogHeadTests {
    /// The size of every record in these tests, whose text is the record's number.
    private static let recordSizeBytes = 1_024

    private func write(_ numbers: Range<Int>, to path: String, tag: String = "F") throws {
        let records = numbers.map {
            "2026-11-24T10:00:00.123456789+01:00 stdout \(tag) \($0)"
                .padding(toLength: Self.recordSizeBytes - 1, withPad: " ", startingAt: 0) + "\n"
        }
        try Files.write(Array(records.joined().utf8), to: path)
    }

    /// Reads a log until the first empty excerpt, as without `--follow`; returns each line up to
    /// its first comma, and "gap" for each gap.
    private func words(from start: LogStart, _ read: (LogStart) async -> LogChunk?) async throws
        -> [String]
    {
        var (start, words) = (start, [String]())
        while true {
            let found = await read(start)
            let chunk = try #require(found)
            if chunk.hasGap(after: start) { words.append("gap") }
            if chunk.entries.isEmpty { return words }
            words += chunk.entries.map {
                $0.text.prefix { $0 != "," }.trimmingCharacters(in: .whitespacesAndNewlines)
            }
            start = .at(chunk.next)
        }
    }

    /// Each row lists how many records each segment has.
    ///
    /// The log is trimmed after each segment is written.
    @Test(
        arguments: [
            [900], [900, 10], [70, 70, 70, 70], [70, 70, 70, 70, 70, 70, 70], [70, 900],
        ],
        ["F", "P"])
    func `the beginning, the size of what is left out, and the end are read, raw and stored`(
        counts: [Int], tag: String
    ) async throws {
        try await RunnerBench.run {
            $0.logSizeBytesMax = RunnerConfiguration.logSizeBytesMin
        } _: { bench in
            let id = bench.newID()
            let directory = bench.paths(id).log
            try Files.makeDirectory(directory)
            var total = 0
            for (segment, count) in counts.enumerated() {
                if segment > 0 { rename("\(directory)/log", "\(directory)/log.\(segment - 1)") }
                try write(total..<total + count, to: "\(directory)/log", tag: tag)
                total += count
                for _ in 1...2 { bench.rotator.trimNow(id, toAtMost: .max) }
            }
            let bound = RunnerConfiguration.logSizeBytesMin + (32 << 10)
            #expect(RunnerBench.diskUse(of: directory) <= bound)
            let tree = try #require(await bench.storeOutputs(id, nil).log)
            let stored = StoredLogs(blobs: bench.blobs)
            let readers: [(LogStart) async -> LogChunk?] = [
                { LogReader(directory: directory).read(from: $0, isOver: true) },
                { await stored.read(tree.digest, from: $0) },
            ]
            for read in readers {
                let all = try await words(from: .at(.beginning), read)
                let gap = try #require(all.firstIndex(of: "gap"))
                let resumed = try #require(Int(all[gap + 1]))
                let end = (resumed..<total).map { "\($0)" }
                let note = "magpie: \(resumed - 15) KiB of the log are left out here"
                let head = (0..<15).map { "\($0)" } + (tag == "P" ? ["", note] : [note])
                #expect(all == head + ["gap"] + end)
                #expect(end.count > 150)
                // Read from positions that were trimmed away: one after the truncation note, and
                // one inside it.
                let overtaken = LogCursor(segment: 0, offset: 20 << 10)
                #expect(try await words(from: .at(overtaken), read) == ["gap"] + end)
                let inNote = await read(.at(LogCursor(segment: 0, offset: (15 << 10) + 200)))
                #expect(inNote?.entries.contains { $0.text.contains("log-max") } == false)
                guard tag == "F" else { continue }
                let last = try await words(from: .lastLines(UInt32(end.count + 2), of: nil), read)
                #expect(last == ["14", note, "gap"] + end)
            }
        }
    }

    @Test func `a log trimmed by an earlier release is trimmed further without a note`()
        async throws
    {
        try await RunnerBench.run {
            $0.logSizeBytesMax = RunnerConfiguration.logSizeBytesMin
        } _: { bench in
            let id = bench.newID()
            let directory = bench.paths(id).log
            try Files.makeDirectory(directory)
            try write(0..<900, to: "\(directory)/log")
            magpie_punch_hole("\(directory)/log", 0, 100_001)
            bench.rotator.trimNow(id, toAtMost: .max)
            let all = try await words(from: .at(.beginning)) {
                LogReader(directory: directory).read(from: $0, isOver: true)
            }
            #expect(all == ["gap"] + (661..<900).map { "\($0)" })
        }
    }
}
