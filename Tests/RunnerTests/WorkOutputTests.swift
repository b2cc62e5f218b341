import FileTrees
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct WorkOutputTests {
    @Test func `outputs are what changed or matches, and links stay links`() async throws {
        try await RunnerBench.run { bench in
            let inputs = try bench.upload("echo a >a.csv; echo b >b.txt")
            let rows: [(script: String, downloads: [String], expected: [String])] = [
                ("cat a.csv; rm b.txt", [], []),
                ("echo c >c.csv; echo d >d.txt", ["*.csv"], ["a.csv=a", "c.csv=c"]),
                ("ln -s /etc l; ln -s ../.. u", [], ["l->/etc", "u->../.."]),
                ("ln -s /etc l", ["l/passwd"], []),
                ("mkfifo p; mkdir d; echo s >d/s; chmod 0 d/s d .", [], ["d/", "d/s=s"]),
            ]
            for row in rows {
                let spec = bench.task(row.script, inputs: inputs, downloads: row.downloads)
                let outputs = try await bench.complete(spec).outputs
                #expect(try bench.listing(outputs.files) == row.expected, "\(row.script)")
                #expect(outputs.failure == nil && (outputs.files == nil) == row.expected.isEmpty)
            }
        }
    }

    @Test func `storing can be repeated after a restart, also without the folder`() async throws {
        try await RunnerBench.run { bench in
            let spec = bench.task("echo hello; echo n >n", inputs: try bench.upload("touch old"))
            let (id, _, first) = try await bench.complete(spec)
            let unstored = bench.newID()
            _ = try await bench.finish(unstored, spec)
            try bench.restart()
            #expect(bench.runner.recover().count == 2)
            #expect(first.files != nil && first.log != nil)
            #expect(try await bench.storeOutputs(id, spec.files) == first)
            for id in [id, unstored] { bench.settle(id, .removeLayer) }
            #expect(try await bench.storeOutputs(id, spec.files) == first)
            #expect(try bench.listing(await bench.snapshot(unstored, "n")) == ["n=n"])
            let unknown = bench.newID()
            #expect(try await bench.storeOutputs(unknown, spec.files).isEmpty)
            #expect(bench.table.lifecycle(of: unknown).isForgotten)
        }
    }

    @Test(arguments: ["truncate -s 2T sparse", "mkdir -p $(yes d | head -300 | tr '\\n' /)"])
    func `a folder that cannot be stored is kept for snapshots`(script: String) async throws {
        try await RunnerBench.run { bench in
            let (id, _, outputs) = try await bench.complete(bench.task("echo r >result; \(script)"))
            #expect(outputs.files == nil && outputs.failure?.contains(bench.folder) == false)
            bench.settle(id, .remove)
            try bench.restart()
            _ = bench.runner.recover()
            #expect(try bench.listing(await bench.snapshot(id, "result")) == ["result=r"])
            bench.settle(id, .removeLog)
            let kept = WorkFolders.keptDirectory(in: bench.folder)
            #expect(Files.names(in: kept) == ["\(id)"])
            bench.runner.keptWork.drop(id)
            bench.runner.keptWork.waitUntilIdle()
            #expect(Files.names(in: kept).isEmpty)
        }
    }

    @Test func `outputs that fill the disk stay until the core drops them`() async throws {
        try await RunnerBench.onDisk(with: "size=66m") { disk in
            try await RunnerBench.run(in: disk) { bench in
                let spec = bench.task("head -c 3M /dev/urandom >a; fallocate -l 61M b")
                let (id, _, outputs) = try await bench.complete(spec)
                #expect(outputs.files == nil && outputs.failure != nil)
                bench.settle(id, .remove)
                bench.settle(bench.newID(), .removeLayer)
                #expect(DiskSpace(of: disk)?.isFull == true)
                bench.runner.keptWork.drop(id)
                bench.runner.keptWork.waitUntilIdle()
                #expect(DiskSpace(of: disk)?.isFull == false)
            }
        }
    }

    @Test func `snapshots and exec sessions see a running task's folder`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let spec = bench.task(
                "echo n >d/new; ln -s /etc l; echo ready; sleep 600",
                inputs: try bench.upload("mkdir d; echo o >d/old; touch other"))
            try await bench.start(id, spec)
            try await bench.wrote(id)
            #expect(try await bench.exec(id, ExecProgram(command: ["pwd"])).output == "/work\n")
            let rows: [(String?, [String])] = [
                (nil, ["d/", "d/new=n", "l->/etc"]), ("/work/d", ["d/", "d/new=n", "d/old=o"]),
                ("d/none", ["notFound"]), ("l/passwd", ["notFound"]), ("../mounts", ["invalid"]),
            ]
            for (path, expected) in rows {
                let found: [String]
                do {
                    found = try bench.listing(await bench.snapshot(id, path))
                } catch let failure as SnapshotFailure {
                    found = ["\(failure.code)"]
                }
                #expect(found == expected)
            }
        }
    }

    @Test func `small jobs pass while large ones hold all slots`() {
        let limit = LargeJobLimit()
        var large = TreeProgress()
        large.sizeBytes = LargeJobLimit.smallSizeBytesMax + 1
        func waits(_ size: TreeProgress, behind count: Int) -> Bool {
            limit.run { ticket in
                var checks = 0
                ticket.admit(count > 0 ? large : size) {
                    checks += 1
                    return checks > 1
                }
                return count > 0 ? waits(size, behind: count - 1) : checks > 1
            }
        }
        #expect(waits(large, behind: LargeJobLimit.jobsMax))
        #expect(!waits(TreeProgress(), behind: LargeJobLimit.jobsMax))
        #expect(!waits(large, behind: LargeJobLimit.jobsMax - 1))
    }
}
