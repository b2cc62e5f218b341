import FileTrees
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Chunks of arrays in real containers.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct ChunkTests {
    private func exit(_ code: Int32) -> ContainerEvent { .exited(ExitStatus(code: code)) }

    @Test func `a member gets its index and its exact entry, alone or among others`() async throws {
        try await RunnerBench.run { bench in
            let script =
                #"printf '%s ' $MAGPIE_ARRAY_ID $MAGPIE_ARRAY_INDEX "$MAGPIE_ENTRY" "$@" $PWD"#
            var sent = TaskSpec.uncapped("./job", "{}", "a{}")
            sent.environment = ["MAGPIE_ARRAY_INDEX=outer"]
            sent.files = TaskFiles(
                inputs: try bench.upload("cat >job <<'E'\n#!/bin/sh\n\(script)\nE\nchmod 755 job"),
                fallbackProgram: "job")
            let odd = Array("\u{FEFF}e\u{301} \"$x\"\\\n\u{1}".utf8)
            let long = [UInt8](repeating: 0x41, count: ArrayEntries.sizeBytesMax)
            for entries in [[odd], [[0xFF, 0x20, 0xC3]], [[]], [odd, [0xFF], long, []]] {
                let (id, spec) = (bench.newID(), try bench.chunk(sent, entries: entries))
                #expect(try await bench.finish(id, spec) == exit(0))
                let array = try #require(spec.chunk).array
                let expected = entries.enumerated().map { position, entry -> [UInt8] in
                    let words = [Array("\(array) \(position + 1)".utf8), entry, entry]
                    return words.joined(separator: [0x20]) + Array(" a{} /work ".utf8)
                }
                let plain = await bench.log(id).flatMap(\.bytes)
                let output = entries.count == 1 ? [plain] : await bench.transcript(id, spec).output
                #expect(output == expected)
            }
        }
    }

    @Test func `members run as any user, under any isolation, and in any image`() async throws {
        try await RunnerBench.run { bench in
            let base = try bench.chunk(.uncapped("echo", "{}"), entries: [[0x61], [0x62]])
            let echoed = ["0 exited a\n|", "0 exited b\n|"]
            var rows: [(spec: TaskSpec, results: [String])] = [(base, echoed), (base, echoed)]
            rows[0].spec.options.isRootReadOnly = true
            rows[0].spec.options.user = RootlessUser.current?.hasOtherUsers == false ? nil : "77:88"
            rows[0].spec.options.hasUserNamespace = RootlessUser.current == nil
            if RunnerBench.hasGroups { rows[1].spec.unnamedLimits = [.cpu, .memory] }
            rows[1].spec.pidsMax = 1
            var image = try await bench.inImage(base, #","Entrypoint":["echo"],"Cmd":["{}"]"#)
            image.command = []
            rows.append((image, echoed))
            // Build a root file system whose only file is a static program, which prints its usage.
            let (root, program) = (bench.folder + "/root", try Programs.own("magpie-chunk"))
            try Files.makeDirectory(root, mode: 0o755)
            _ = try Programs.run("/bin/cp", [program, root + "/a"])
            var bare = base
            bare.rootfs = .directory(root)
            bare.command = ["{}"]
            bare.environment = ["PATH=/"]
            let usage = "125 exited |usage: magpie-chunk MEMBERS PROGRAM ARGS...\n"
            rows.append((bare, [usage, "127 exited |b: command not found in the container\n"]))
            for (spec, expected) in rows {
                let id = bench.newID()
                let end = try await bench.finish(id, spec)
                #expect(await bench.transcript(id, spec).results == expected, "\(end)")
            }
        }
    }

    @Test func `members cannot change the node's files`() async throws {
        try await RunnerBench.run { bench in
            let spec = try bench.chunk(
                scripts: "chmod u+r /dev/.magpie-chunk", "chmod u+r /dev/.magpie-members")
            let id = bench.newID()
            _ = try await bench.finish(id, spec)
            let results = await bench.transcript(id, spec).results
            #expect(results.allSatisfy { $0.contains("Read-only file system") }, "\(results)")
        }
    }

    @Test func `failed members are known after a restart, also if the log cannot be stored`()
        async throws
    {
        try await RunnerBench.run { bench in
            let spec = try bench.chunk(scripts: "true", "exit 4", "seq 300000", "kill -9 $$")
            let id = bench.newID()
            #expect(try await bench.finish(id, spec) == exit(1))
            try bench.restart()
            _ = bench.runner.recover()
            let stored = try await bench.storeOutputs(id, nil)
            #expect(stored.failedMembers == MemberBitmap([1, 3]) && stored.log != nil)
            // Make storing the log fail, by adding a log segment that is a dangling symlink.
            symlink("nowhere", bench.paths(id).log + "/log.0")
            let unstored = try await bench.storeOutputs(id, nil)
            #expect(unstored.failedMembers == MemberBitmap([1, 3]) && unstored.isLogUnstored)
            let good = try await bench.complete(try bench.chunk(scripts: "true", "true"))
            #expect(good.outputs.failedMembers == nil)
        }
    }

    @Test func `a stop reaches the member that is being followed, and starts no other`()
        async throws
    {
        try await RunnerBench.run { bench in
            let waiting = "trap 'echo bye; exit 0' USR2; printf ready; sleep 1000 & wait"
            var spec = try bench.chunk(scripts: "true", waiting, "echo late")
            spec.options.stopSignal = SIGUSR2
            let id = bench.newID()
            try await bench.start(id, spec)
            try await eventually("the running member's output") {
                let log = await bench.runner.readLog(id, from: .at(.beginning), waitAtMost: .zero)
                return ChunkTranscript(log?.entries ?? [], memberCount: 3).output[1].count == 5
            }
            bench.runner.perform(id, .stop(SIGUSR2))
            #expect(try await bench.end(of: id) == exit(128 + SIGUSR2))
            let expected = ["0 exited |", "0 stopped readybye\n|", "no end |"]
            #expect(await bench.transcript(id, spec).results == expected)
            #expect(try await bench.storeOutputs(id, nil).failedMembers == MemberBitmap([1, 2]))
        }
    }

    @Test(.enabled(if: RunnerBench.hasGroups, "memory limits need a cgroup"))
    func `a member that runs out of memory fails alone`() async throws {
        try await RunnerBench.run { bench in
            var spec = try bench.chunk(scripts: "exec tail /dev/zero", "exit 2", "true")
            spec.unnamedLimits = [.cpu, .pids]
            spec.resources.memoryBytes = 32 << 20
            let id = bench.newID()
            #expect(try await bench.finish(id, spec) == exit(1))
            let expected = ["137 outOfMemory |", "2 exited |", "0 exited |"]
            #expect(await bench.transcript(id, spec).results == expected)
        }
    }

    @Test func `a shared log holds a task's share for each member`() async throws {
        try await RunnerBench.run {
            $0.logSizeBytesMax = RunnerConfiguration.logSizeBytesMin
        } _: { bench in
            let script = "head -c 200000 /dev/zero"
            let (id, spec) = (
                bench.newID(), try bench.chunk(scripts: script, script, script, script)
            )
            _ = try await bench.finish(id, spec)
            bench.rotator.withFollowers { $0.forget(id) }
            bench.rotator.trimNow(id, toAtMost: .max)
            let sizes = await bench.transcript(id, spec).output.map(\.count)
            #expect(sizes == Array(repeating: 200_000, count: 4))
        }
    }

    @Test func `a chunk that cannot run says why`() async throws {
        try await RunnerBench.run {
            $0.chunkProgram = nil
        } _: { bench in
            var beyond = try bench.chunk(scripts: "true")
            var chunk = try #require(beyond.chunk)
            chunk.indices = MemberIndices(2...2)
            beyond.arrayRole = .chunk(chunk)
            let rows = [
                (try bench.chunk(.uncapped("no-such"), entries: [[], []]), "code: 127"),
                (try bench.chunk(.uncapped("{}"), entries: [[0x3F]]), "code: 127"),
                (try bench.chunk(scripts: "true", "true"), "declined(\"the node cannot run"),
                (beyond, "no entry for index 2"),
            ]
            for (spec, words) in rows {
                let end = "\(try await bench.finish(bench.newID(), spec))"
                #expect(end.contains(words), "\(end)")
            }
        }
    }
}
