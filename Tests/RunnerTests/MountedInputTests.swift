import FileTrees
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Tests that a node unpacks an input tree once, and mounts a private view of it for each task.
@Suite(
    .sharesCore, .serialized,
    .needsContainers, .enabled(if: RootlessUser.current == nil, "overlays at /work need root"),
    .timeLimit(.minutes(30)))
struct MountedInputTests {
    private static let project = """
        mkdir -p data/sub empty; head -c 2M /dev/urandom >data/big
        echo 1 >data/sub/one; echo 2 >data/sub/two; echo code >main; ln -s main link
        find . -exec touch -h -d 2020-01-01 {} +
        """
    /// A script that prints everything that a program can observe about its input files.
    private static let describe = """
        find . -mindepth 1 -printf '%p %y %m %U %T@ %l\\n' | sort
        find . -type f -printf '%p %n\\n' -exec md5sum {} + | sort
        """

    @Test func `a task that writes, renames and deletes its inputs changes nothing for the next`()
        async throws
    {
        try await RunnerBench.run { bench in
            let inputs = try bench.upload(Self.project)
            let look = bench.task(Self.describe, inputs: inputs)
            let before = try await bench.complete(look).text
            let vandal = """
                echo x >>main; echo y | dd of=data/big conv=notrunc status=none; chmod 0 data/sub/one
                mv data moved; rm -r moved/sub link; rmdir empty; chown 7 moved/big
                """
            _ = try await bench.complete(bench.task(vandal, inputs: inputs))
            try bench.restart()
            _ = bench.runner.recover()
            #expect(try await bench.complete(look).text == before)
            let usage = bench.runner.unpackedUsage
            #expect(usage.count == 1 && usage.missCount == 0 && usage.hitCount == 1)
        }
    }

    @Test func `outputs are what differs from the inputs, whatever the upper folder holds`()
        async throws
    {
        try await RunnerBench.run { bench in
            let inputs = try bench.upload(Self.project)
            let rename = "perl -e 'rename $ARGV[0], $ARGV[1] or die $!'"
            let sameStatus = "touch -d 2020-01-01"
            let rows: [(script: String, expected: [String])] = [
                ("exec 3<>main 4>>data/sub/one", []),
                ("chown -R 5 .; chmod -R u+r .", []),
                ("rm -r data link", []),
                ("\(rename) data/sub s", ["s/", "s/one=1", "s/two=2"]),
                ("\(rename) data d; \(rename) d data", []),
                ("\(rename) main data/m", ["data/", "data/m=code"]),
                ("\(rename) data/sub/one data/sub/two", ["data/", "data/sub/", "data/sub/two=1"]),
                ("echo edit >main; \(sameStatus) main", ["main=edit"]),
                (
                    "chmod +x main; touch data/sub/one",
                    ["data/", "data/sub/", "data/sub/one=1", "main=code"]
                ),
                ("rm -r data; mkdir data; echo n >data/n", ["data/", "data/n=n"]),
                ("rm main; mkdir main; rmdir empty; echo e >empty", ["empty=e", "main/"]),
                ("gzip main; gunzip main.gz; ln main hard; rm main", ["hard=code"]),
            ]
            for row in rows {
                let outputs = try await bench.complete(bench.task(row.script, inputs: inputs))
                    .outputs
                #expect(outputs.failure == nil, "\(row.script)")
                #expect(try bench.listing(outputs.files) == row.expected, "\(row.script)")
            }
        }
    }

    @Test func `a running task's files are read through its own overlay`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let script = "mv data/sub s; echo ready; sleep 600"
            try await bench.start(id, bench.task(script, inputs: try bench.upload(Self.project)))
            try await bench.wrote(id)
            let program = try #require(bench.paths(id).program)
            let own = try #require(Files.status("/proc/\(program)/root/work"))
            let read = try bench.paths(id).work.view { top, _ in Files.status(top) }
            #expect(read?.st_dev == own.st_dev)
            #expect(try bench.listing(await bench.snapshot(id, "s/one")) == ["s/", "s/one=1"])
            bench.runner.perform(id, .kill)
            _ = try await bench.end(of: id)
        }
    }

    @Test(arguments: [false, true])
    func `a changed project is a small layer, and looks as if it were unpacked whole`(
        hasUserNamespace: Bool
    ) async throws {
        try await RunnerBench.run { bench in
            let source = bench.folder + "/project"
            let changes = [
                Self.project, "echo new >main", "rm -r data/sub; echo f >data/sub",
                "rm data/sub link; mkdir data/sub link; echo 3 >data/sub/three; chmod 700 empty",
                "head -c 9M /dev/urandom >more", "rmdir empty; rm main", "rm more; ln -s more main",
            ]
            for (step, change) in changes.enumerated() {
                let inputs = try bench.upload(change, in: source)
                let before = bench.runner.unpackedUsage.sizeBytes
                var spec = bench.task(Self.describe, inputs: inputs)
                spec.options.hasUserNamespace = hasUserNamespace
                let (_, text, outputs) = try await bench.complete(spec)
                let local = try Programs.run("/bin/sh", ["-ec", "cd \(source); \(Self.describe)"])
                #expect(
                    text.trimmingCharacters(in: .newlines)
                        == local.output.trimmingCharacters(in: .newlines), "\(change)")
                #expect(outputs.files == nil)
                let written = bench.runner.unpackedUsage.sizeBytes - before
                #expect((written < 1 << 20) == ![0, 4].contains(step), "\(change): \(written)")
            }
        }
    }

    @Test func `a folder whose path is too long for an overlay can still be renamed`() async throws
    {
        try await RunnerBench.run { bench in
            let name = String(repeating: "n", count: 200)
            let inputs = try bench.upload("mkdir -p \(name)/\(name); echo f >\(name)/\(name)/f")
            let spec = bench.task(
                "perl -e 'rename q(\(name)/\(name)), q(d) or die'", inputs: inputs)
            #expect(try bench.listing(await bench.complete(spec).outputs.files) == ["d/", "d/f=f"])
        }
    }

    @Test func `inputs left by a killed daemon or an earlier boot are never used`() async throws {
        try await RunnerBench.run { bench in
            let spec = bench.task("cat main", inputs: try bench.upload(Self.project))
            let top = UnpackedTrees.directory(in: bench.folder)
            let boot = "\(top)/\(Files.bootID)"
            for crash in ["unpacking", "eviction", "reboot"] {
                let id = try await bench.complete(spec).id
                bench.settle(id, .remove)
                let key = try #require(Files.names(in: boot).first { $0 != "trash" })
                try Files.write(text: "half", to: "\(boot)/\(key)/root/main")
                switch crash {
                case "unpacking":
                    try #require(rename("\(boot)/\(key)", "\(boot)/trash/\(key)") == 0)
                case "eviction": Files.remove("\(boot)/\(key)/record")
                default: try #require(rename(boot, "\(top)/earlier") == 0)
                }
                try bench.restart()
                _ = bench.runner.recover()
                let again = try await bench.complete(spec)
                #expect(again.text == "code\n", "\(crash)")
                bench.settle(again.id, .remove)
            }
        }
    }

    @Test func `a large tree outlives a reboot, but only once it is synced`() async throws {
        try await RunnerBench.run { bench in
            let spec = bench.task(
                "wc -c <big", inputs: try bench.upload("head -c 65M /dev/urandom >big"))
            let top = UnpackedTrees.directory(in: bench.folder)
            let boot = "\(top)/\(Files.bootID)"
            bench.settle(try await bench.complete(spec).id, .remove)
            let key = try #require(Files.names(in: boot).first { $0 != "trash" })
            for isSynced in [true, false] {
                try await eventually("the tree is synced") { Files.exists("\(boot)/\(key)/synced") }
                if !isSynced { Files.remove("\(boot)/\(key)/synced") }
                try #require(rename(boot, "\(top)/earlier-\(isSynced)") == 0)
                try bench.restart()
                _ = bench.runner.recover()
                let again = try await bench.complete(spec)
                #expect(again.text == "\(65 << 20)\n")
                #expect(bench.runner.unpackedUsage.missCount == (isSynced ? 0 : 1))
                bench.settle(again.id, .remove)
            }
        }
    }

    @Test func `the budget takes the least recently used trees, and none that is in use`()
        async throws
    {
        try await RunnerBench.run(with: { $0.unpackedSizeBytesMax = 7 << 20 }) { bench in
            let trees = try (0..<4).map { _ in try bench.upload("head -c 2M /dev/urandom >f") }
            func isUnpacked(_ index: Int) async throws -> Bool {
                let before = bench.runner.unpackedUsage.missCount
                let id = try await bench.complete(
                    bench.task("cat f >/dev/null", inputs: trees[index])
                ).id
                bench.settle(id, .remove)
                bench.part(UnpackedTrees.self).tidy()
                return bench.runner.unpackedUsage.missCount == before
            }
            let running = bench.newID()
            try await bench.start(running, bench.task("sleep 600", inputs: trees[0]))
            try bench.restart()
            _ = bench.runner.recover()
            var found: [Bool] = []
            for index in [1, 2, 1, 3, 1, 2] { found.append(try await isUnpacked(index)) }
            #expect(found == [false, false, true, false, true, false])
            #expect(bench.runner.unpackedUsage.sizeBytes <= 7 << 20)
            let size = try await bench.exec(running, ExecProgram(command: ["wc", "-c", "f"])).output
            #expect(size == "2097152 f\n")
        }
    }

    @Test func `unused trees give way to new files on a full disk`() async throws {
        try await RunnerBench.onDisk(with: "size=400m") { disk in
            try await RunnerBench.run(in: disk, with: { $0.unpackedSizeBytesMax = 1 << 40 }) {
                bench in
                let cache = bench.part(UnpackedTrees.self)
                let inputs = try bench.upload("yes | head -c 40M >f")
                func fill(leaving sizeBytes: UInt64) async throws {
                    Files.remove("\(disk)/filler")
                    bench.settle(
                        try await bench.complete(bench.task("", inputs: inputs)).id, .remove)
                    cache.tidy()
                    try #require(cache.usage.count == 1)
                    let free = try #require(DiskSpace(of: disk)).sizeBytes
                    _ = try Programs.run(
                        "/usr/bin/fallocate", ["-l", "\(free - sizeBytes)", "\(disk)/filler"])
                }
                try await fill(leaving: 100 << 20)
                try await bench.blobs.checkDisk(hasRoomFor: 50 << 20)
                #expect(cache.usage.count == 0)
                try await fill(leaving: 100 << 20)
                cache.tidy()
                #expect(cache.usage.count == 0)
            }
        }
    }
}
