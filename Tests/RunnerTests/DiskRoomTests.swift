import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import OperatingSystem
@testable import Runner

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct DiskRoomTests {
    struct Row: Sendable, CustomTestStringConvertible {
        let name: String
        var sizeBytes = DiskSpace.sizeBytesMin
        var fileCountMax: UInt64 = 1 << 20
        var fileCount = DiskSpace.fileCountMin
        var flags = 0
        let isFull: Bool
        var testDescription: String { name }
    }

    @Test(arguments: [
        Row(name: "just enough", isFull: false),
        Row(name: "no room", sizeBytes: DiskSpace.sizeBytesMin - 4_096, isFull: true),
        Row(name: "no files", fileCount: DiskSpace.fileCountMin - 1, isFull: true),
        Row(name: "files are not counted", fileCountMax: 0, fileCount: 0, isFull: false),
        Row(name: "read-only", flags: Int(ST_RDONLY), isFull: true),
    ])
    func `a disk is full when it is out of bytes or inodes, or is read-only`(row: Row) {
        var status = statvfs()
        status.f_frsize = 4_096
        status.f_bavail = UInt(row.sizeBytes / 4_096)
        status.f_files = UInt(row.fileCountMax)
        status.f_favail = UInt(row.fileCount)
        status.f_flag = UInt(row.flags)
        #expect(DiskSpace(status).isFull == row.isFull)
    }

    /// A rootless node writes exit codes to a disk that its tasks can fill, so the write can fail.
    @Test(.needsContainers)
    func `a task whose exit code finds no room on the disk has failed`() async throws {
        try await RunnerBench.onDisk(with: "size=24m") { disk in
            try await RunnerBench.run(in: disk) {
                $0.runDirectory = "\(disk)/quota-\(getpid())"
            } _: { bench in
                let hog = bench.newID()
                let wait = "until [ -e /dev/shm/go ]; do sleep 0.05; done"
                let fill = "\(wait); head -c 100M /dev/zero > /home/x; exit 1"
                try await bench.start(hog, TaskSpec(command: ["sh", "-c", fill]))
                let program = try #require(bench.paths(hog).program)
                try Files.write([], to: "/proc/\(program)/root/dev/shm/go")
                #expect(try await bench.end(of: hog) == .endUnwritten)
                try await bench.leavesNothing(hog)
                // Now that the disk has space, a killed monitor must be reported as `monitorDied`,
                // and not blamed on a full disk.
                let other = bench.newID()
                try await bench.start(other, TaskSpec(command: ["sleep", "1000"]))
                kill(try #require(bench.paths(other).monitor), SIGKILL)
                #expect(try await bench.end(of: other) == .monitorDied)
            }
        }
    }

    @Test(.needsContainers)
    func `on a disk without free inodes, programs keep running and their logs end`()
        async throws
    {
        try await RunnerBench.onDisk(with: "size=64m,nr_inodes=4096") { disk in
            try await RunnerBench.run(in: disk) {
                $0.logSizeBytesMax = RunnerConfiguration.logSizeBytesMin
            } _: { bench in
                let id = bench.newID()
                let script = """
                    await() { until [ -e /dev/shm/$1 ]; do sleep 0.05; done; }
                    await write; seq 150000; await end; exit 5
                    """
                try await bench.start(id, TaskSpec(command: ["sh", "-c", script]))
                let program = try #require(bench.paths(id).program)
                var count = 0
                while (try? Files.write([], to: "\(disk)/\(count)")) != nil { count += 1 }
                try Files.write([], to: "/proc/\(program)/root/dev/shm/write")
                func last() async -> LogChunk? {
                    await bench.runner.readLog(id, from: .lastLines(1, of: nil), waitAtMost: .zero)
                }
                try await eventually("all is written") {
                    await last()?.entries.map(\.text) == ["150000\n"]
                }
                #expect(await last()?.isEnd == false)
                try await eventually("the log is within its bound") {
                    RunnerBench.diskUse(of: bench.paths(id).log)
                        <= RunnerConfiguration.logSizeBytesMin + (64 << 10)
                }
                try Files.write([], to: "/proc/\(program)/root/dev/shm/end")
                #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 5)))
                #expect(!Files.exists(bench.paths(id).endedMark))
                #expect(await last()?.isEnd == true)
                // After the container's removal only its log remains, and reading the log must
                // still report its end.
                bench.runner.perform(id, .remove)
                try await eventually("it is forgotten") {
                    bench.table.lifecycle(of: id).isForgotten
                }
                #expect(await last()?.isEnd == true)
            }
        }
    }
}
