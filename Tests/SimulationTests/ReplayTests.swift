import ArgumentParser
import Foundation
import Model
import SimulationHarness
import Subprocess
import TestSupport
import Testing

@testable import Simulate

/// Tests replaying traces in the Standard Workload Format; every adjustment made to a trace must be
/// reported.
@Suite final class ReplayTests {
    private static let second: Int64 = 1_000_000_000
    private let folder = FileManager.default.temporaryDirectory
        .appendingPathComponent("magpie-replay-\(UUID().uuidString)")

    init() throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    }

    deinit {
        try? FileManager.default.removeItem(at: folder)
    }

    private static func line(
        at submit: Int, runs: Int = 60, given: Int = 1, asked: Int = 1, limit: Int = 600,
        kibibytes: Int = 1_024, status: Int = 1, user: Int = 7, after: Int = -1
    ) -> String {
        "1 \(submit) 5 \(runs) \(given) 3.5 -1 \(asked) \(limit) \(kibibytes) \(status) \(user) "
            + "1 1 1 -1 \(after) -1\n"
    }

    /// Loads a workload trace into a study of two nodes with four cores and 1 GiB each.
    private func trace(_ text: String, _ settings: [String: String] = [:]) throws -> StudyTrace {
        var study = FairnessStudy(seed: 1, nodeCount: 2, taskCount: 1, load: 0.5)
        (study.tracePath, study.memoryPerNode) = ("a.swf", ByteCount(1 << 30))
        for (name, value) in settings { try study.set(name, to: value) }
        try study.load(trace: text)
        return try #require(study.trace)
    }

    private func file(_ name: String, _ data: Data) throws -> String {
        let url = folder.appendingPathComponent(name)
        try data.write(to: url)
        return url.path
    }

    @Test func `a line gives a job its size, timeout and user`() throws {
        let text =
            Self.line(at: 1_800_000_000, given: 2, asked: 1)
            + Self.line(at: 1_800_000_030, runs: 9, given: -1, asked: 3, status: 5, user: 0)
        let trace = try trace(text)
        #expect(trace.jobs.map(\.submitted) == [0, 30 * Self.second])
        #expect(trace.jobs.map(\.services) == [[60 * Self.second], [9 * Self.second]])
        #expect(trace.jobs.map(\.demand?.cpuMillis) == [2_000, 3_000])
        #expect(trace.jobs.map(\.demand?.memoryBytes) == [2 << 20, 3 << 20])
        #expect(trace.jobs.map(\.timeout) == [600 * Self.second, 600 * Self.second])
        #expect(trace.jobs.map(\.user) == ["user7", "user0"])
        #expect(trace.notes == ["2 of 2 jobs are replayed, as 2 tasks submitted over 0.0 hours"])
    }

    @Test(arguments: ["\n", "\r\n", "\r"])
    func `a byte order mark, tabs, comments and any line end are read`(end: String) throws {
        let text =
            "\u{FEFF};\tMaxNodes:\t2 (1 1)\n; MaxProcs: 8\n; Note: MaxNodes: many\n\n  "
            + Self.line(at: 0).replacingOccurrences(of: " ", with: "\t")
            + Self.line(at: 1).dropLast() + " ; odd"
        let written = text.replacingOccurrences(of: "\n", with: end)
        #expect(SWFLog.describes(written, path: "jobs.txt"))
        let log = try SWFLog(written)
        #expect(log.nodeCount == 2 && log.processorCount == 8)
        #expect(try trace(written).taskCount == 2)
    }

    @Test func `other formats are not taken for it`() {
        #expect(SWFLog.describes(Self.line(at: 0), path: "jobs"))
        #expect(!SWFLog.describes("0 15 1" + String(repeating: " 1", count: 15), path: "jobs"))
        #expect(!SWFLog.describes("1,1,64M,2,a", path: "jobs"))
    }

    @Test func `whatever is left out or changed is counted`() throws {
        let lines = [
            "; MaxProcs: 64\n", Self.line(at: 3_600, given: 10), Self.line(at: 0, runs: 0),
            Self.line(at: 1, status: 2), Self.line(at: 1, status: 3),
            Self.line(at: 2, runs: -1, status: 5), Self.line(at: -1), Self.line(at: 3, runs: -1),
            Self.line(at: 4, given: -1, asked: -1), Self.line(at: 5, limit: -1, kibibytes: -1),
            Self.line(at: 6, runs: 700, user: -1), Self.line(at: 7, kibibytes: 2 << 20, after: 1),
        ]
        let trace = try trace(lines.joined())
        #expect(
            trace.notes == [
                "5 of 11 jobs are replayed, as 7 tasks submitted over 1.0 hours",
                "2 left out: partial executions (status 2 to 4), which another line sums up",
                "1 left out: canceled before they started", "1 left out: no submit time",
                "1 left out: no run time", "1 left out: no processor count",
                "1 wider than a node: split into equal tasks that start independently",
                "1 out of order: sorted by submit time",
                "1 ran for less than a second: replayed as one second",
                "1 without a requested time: replayed without a timeout",
                "1 ran longer than requested: the timeout is the run time",
                "1 without a requested memory size: replayed without memory",
                "1 asked for more memory than a node has: reduced to the node's",
                "1 without a user: submitted by the study's first user",
                "1 followed another job: submitted at the recorded time, without waiting",
                "the header has MaxProcs 64; the replay has 2 nodes with 8 cores in all",
            ])
        #expect(
            trace.jobs.map { $0.timeout.map { $0 / Self.second } } == [600, nil, 700, 600, 600])
        #expect(trace.jobs[3].demand?.memoryBytes == 1 << 30)
        #expect(trace.jobs[4].demand?.cpuMillis == 3_333)
        let narrow = try self.trace(lines.joined(), ["trace_wide": "drop"])
        #expect(narrow.taskCount == 4 && narrow.notes.contains("1 left out: wider than a node"))
    }

    @Test func `a wide job becomes ranks, if the cluster has enough nodes`() throws {
        let text = [4, 6, 9].map { Self.line(at: 0, given: $0) }.joined()
        var study = FairnessStudy(seed: 1, nodeCount: 2, taskCount: 1, load: 0.5)
        try study.set("trace_wide", to: "ranks")
        try study.load(trace: text)
        #expect(Workload(study).tasks.map(\.nodeCount) == [1, 2])
        #expect(Workload(study).tasks.map(\.demand.cpuMillis) == [4_000, 3_000])
        #expect(
            study.trace?.notes.dropFirst() == [
                "1 left out: more nodes than the cluster has, or than a task may have",
                "1 wider than a node: run as one task with equal ranks on several nodes",
            ])
    }

    @Test func `a part is taken by time or by count`() throws {
        let text = (0..<10).map { Self.line(at: 500 + $0 * 86_400, runs: 1 + $0) }.joined()
        let days = try trace(text, ["trace_from": "2d", "trace_for": "2d"])
        #expect(days.jobs.map(\.services) == [[3 * Self.second], [4 * Self.second]])
        #expect(days.jobs.map(\.submitted) == [0, 86_400 * Self.second])
        #expect(days.notes.last == "8 left out: outside the chosen part")
        #expect(try trace(text, ["trace_from": "1s", "trace_jobs": "3"]).taskCount == 3)
        #expect { try self.trace(text, ["trace_from": "10d"]) } throws: {
            "\($0)"
                == "trace a.swf: no job is left to replay (10 left out: outside the chosen part)"
        }
        var part = TracePart()
        (part.start, part.jobCountMax) = (.seconds(1), 1)
        let table = try StudyTrace("5,1,1M,1,a\n6,1,1M,1,b\n7,1,1M,1,c", part: part)
        #expect(table.jobs.map(\.user) == ["b"])
    }

    @Test(
        arguments: [
            ("; only a header\n", "the trace has no jobs"),
            (";\r\n\r\n1 2 3\r\n", "line 3: 3 fields; the Standard Workload Format has 18"),
            (";\n; MaxNodes: many\n", "line 2: MaxNodes: 'many' is not a count from 1 to"),
            (
                line(at: 0) + line(at: 1, runs: -2),
                "line 2: field 4 (run time): '-2' is neither -1 nor"
            ),
            (line(at: 0, status: 6), "line 1: field 11 (status): '6' is neither -1 nor"),
            ("1 nan" + line(at: 0).dropFirst(3), "line 1: field 2 (submit time): 'nan' is neither"),
            (line(at: 0, given: 4_000_001), "the trace has more than 1000000 tasks; take a part"),
            (line(at: 0) + line(at: 100_000_001), "the trace lasts more than 100000000 seconds"),
        ] as [(String, String)])
    func `bad input is refused, with its line`(text: String, reason: String) {
        #expect { try self.trace(text) } throws: { "\($0)".hasPrefix("trace a.swf: \(reason)") }
    }

    @Test func `a file has bounds`() throws {
        let text = Self.line(at: 0) + Self.line(at: 1)
        _ = try SWFLog(text, recordsMax: 2)
        #expect { try SWFLog(text, recordsMax: 1) } throws: {
            "\($0)" == "line 2: more than 1 jobs; split the file"
        }
        let path = try file("a.swf", Data(text.utf8))
        #expect(try TraceFile(path: path, sizeBytesMax: text.utf8.count).text() == text)
        #expect(throws: StudyFileError.self) {
            try TraceFile(path: path, sizeBytesMax: text.utf8.count - 1).text()
        }
    }

    @Test func `gzip is undone within the bound, and a cut file is refused`() async throws {
        let text = String(repeating: Self.line(at: 0), count: 60_000)
        let path = try file("a.swf", Data(text.utf8))
        _ = try await Subprocess.run(.name("gzip"), arguments: [path], output: .discarded)
        #expect(try TraceFile(path: path + ".gz").text() == text)
        #expect { try TraceFile(path: path + ".gz", sizeBytesMax: 100_000).text() } throws: {
            "\($0)".hasSuffix("has more than 100000 bytes of text; split the file")
        }
        let whole = try Data(contentsOf: URL(fileURLWithPath: path + ".gz"))
        let cut = try file("cut.swf.gz", whole.dropLast(20))
        #expect { try TraceFile(path: cut).text() } throws: {
            "\($0)".contains("gzip cannot decompress it")
        }
    }

    @Test func `the header sizes the cluster, unless options do`() throws {
        let header = Data("; Computer: Z".utf8) + [0xFC] + Data("rich\n".utf8)
        let text = "; MaxNodes: 3\n; MaxProcs: 24\n" + Self.line(at: 0)
        let path = try file("lab.swf", header + Data(text.utf8))
        for (options, size) in [
            ([], [3, 8]), (["--nodes", "5"], [5, 8]), (["--cores", "4"], [6, 4]),
        ] as [([String], [Int])] {
            let study = try ReplayCommand.parse([path] + options).plan().trials()[0].study
            #expect([study.nodeCount, study.coresPerNode] == size)
        }
        let bare = try file("bare.swf", Data(Self.line(at: 0).utf8))
        #expect { try ReplayCommand.parse([bare, "--nodes", "2"]).plan() } throws: {
            "\($0)".hasSuffix("give --nodes and --cores")
        }
    }

    @Test(.slow) func `a replay runs the core and the central queue, and its report has the notes`()
        async throws
    {
        let lines = (0..<12).map { Self.line(at: $0 * 20, given: $0 == 6 ? 8 : 1) }
        let path = try file(
            "lab.swf", Data(("; MaxNodes: 2\n; MaxProcs: 8\n" + lines.joined()).utf8))
        let out = folder.appendingPathComponent("out").path
        let report = try await StudyRunner.report(
            on: ReplayCommand.parse([path]).plan(), in: out, jobs: 1)
        #expect(
            report.summary.cells.map { $0.settings["policy"] } == ["proportional", "centralEASY"])
        #expect(report.summary.cells.allSatisfy { $0.measures["large_wait_p95"]?.mean ?? 0 > 1 })
        for name in ["report.html", "results.json"] {
            let text = try String(contentsOfFile: "\(out)/\(name)", encoding: .utf8)
            #expect(text.contains("1 wider than a node"))
        }
    }
}
