import Foundation
import Glibc
import SimulationHarness
import TestSupport
import Testing

@testable import Simulate

/// The results file after full disks, truncation and concurrent use.
@Suite(.slow, .timeLimit(.minutes(60))) final class StudyStoreTests {
    private let path: String
    private let record: StudyRecord

    init() throws {
        path =
            FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-\(UUID().uuidString).jsonl").path
        record = try #require(StudyReportTests.report.outcome.cells[0].records.first)
    }

    deinit {
        try? FileManager.default.removeItem(atPath: path)
    }

    private func append(_ text: String) throws {
        let file = try #require(FileHandle(forWritingAtPath: path))
        try file.seekToEnd()
        try file.write(contentsOf: Data(text.utf8))
        try file.close()
    }

    /// Runs in its own process, since it lowers the file size limit.
    @Test func `a partly written line is removed`() async {
        await #expect(processExitsWith: .success) {
            let path = FileManager.default.temporaryDirectory
                .appendingPathComponent("magpie-\(UUID().uuidString).jsonl").path
            defer { try? FileManager.default.removeItem(atPath: path) }
            let record = try #require(StudyReportTests.report.outcome.cells[0].records.first)
            let store = try StudyStore(path: path)
            try store.append(record)
            let size = try #require(FileManager.default.contents(atPath: path)?.count)
            signal(SIGXFSZ, SIG_IGN)
            var limits = rlimit()
            let resource = __rlimit_resource_t(RLIMIT_FSIZE.rawValue)
            try #require(getrlimit(resource, &limits) == 0)
            limits.rlim_cur = rlim_t(size + 100)
            try #require(setrlimit(resource, &limits) == 0)
            #expect(throws: StudyFileError.self) { try store.append(record) }
            #expect(FileManager.default.contents(atPath: path)?.count == size)
            limits.rlim_cur = limits.rlim_max
            try #require(setrlimit(resource, &limits) == 0)
            try store.append(record)
            #expect(FileManager.default.contents(atPath: path)?.count == 2 * size)
        }
    }

    @Test func `what was added is there when it is opened again`() throws {
        var other = record
        other.key = "other"
        do {
            let store = try StudyStore(path: path)
            #expect(store.records.isEmpty)
            try store.append(record)
            try store.append(other)
        }
        let again = try StudyStore(path: path).records
        #expect(Set(again.keys) == [record.key, "other"])
        #expect(again[record.key]?.measures == record.measures)
        #expect(again[record.key]?.spans == record.spans)
    }

    @Test func `half a line at the end is dropped, and the next one stands on its own`() throws {
        try StudyStore(path: path).append(record)
        let whole = try String(contentsOfFile: path, encoding: .utf8)
        try append(String(whole.dropLast(9)))
        do {
            let store = try StudyStore(path: path)
            #expect(store.records.count == 1)
            var other = record
            other.key = "other"
            try store.append(other)
        }
        #expect(try StudyStore(path: path).records.count == 2)
        #expect(try String(contentsOfFile: path, encoding: .utf8).hasPrefix(whole))
    }

    @Test func `a foreign line is refused, and left alone`() throws {
        try StudyStore(path: path).append(record)
        try append("{\"key\": 1}\n")
        let before = try String(contentsOfFile: path, encoding: .utf8)
        let error = #expect(throws: StudyFileError.self) { _ = try StudyStore(path: path) }
        #expect(error?.description.hasPrefix("\(path):2: is not a study run") == true)
        #expect(try String(contentsOfFile: path, encoding: .utf8) == before)
    }

    @Test func `the file cannot be opened twice at once`() throws {
        let store = try StudyStore(path: path)
        let error = #expect(throws: StudyFileError.self) { _ = try StudyStore(path: path) }
        #expect(error?.description.contains("is in use by another") == true)
        try store.append(record)
    }
}
