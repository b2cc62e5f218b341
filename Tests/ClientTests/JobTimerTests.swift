import Foundation
import Testing

@testable import JobRuntime

/// A job's timer follows the limit in the node's file.
@Suite struct JobTimerTests {
    @Test func `more time moves the limit, and the job is warned again before it`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/magpie-limit-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let block = "MAGPIE_SLURM_LIMIT=60\0MAGPIE_SLURM_WARNING=10@50"
        var timer = JobTimer(Variables(block: Array(block.utf8)), path: path)
        let start = ContinuousClock.now
        timer.restart(at: start)
        func due(at seconds: Int...) -> [JobTimer.Event?] {
            seconds.map { timer.look(at: start + .seconds($0)).due }
        }
        #expect(due(at: 49, 50, 51) == [nil, .warning(request: 10), nil])
        try "120000".write(toFile: path, atomically: false, encoding: .utf8)
        #expect(due(at: 60, 109, 110, 119, 120) == [nil, nil, .warning(request: 10), nil, .limit])
        try "0".write(toFile: path, atomically: false, encoding: .utf8)
        #expect(due(at: 100_000) == [nil])
    }
}
