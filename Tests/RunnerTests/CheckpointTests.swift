import FileTrees
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// A real container's checkpoint folder is stored whole or not at all, and is restored for the next
/// attempt.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct CheckpointTests {
    /// A checkpointed container whose script blocks at each `pause N` until the test resumes it.
    struct Job {
        let bench: RunnerBench
        let id: ContainerID
        let spec: TaskSpec
        let checkpoint: CheckpointSpec

        /// A checkpoint interval longer than any test.
        ///
        /// The runner treats a file that stays open for a whole interval as a log, which this
        /// prevents.
        static let long = Duration.seconds(3_600)

        init(
            _ bench: RunnerBench, _ script: String, every interval: Duration = Job.long,
            folder: String = "ckpt", from start: FileTree? = nil, inputs: FileTree? = nil,
            adjust: (inout TaskSpec) async throws -> Void = { _ in }
        ) async throws {
            (self.bench, id) = (bench, bench.newID())
            let pause =
                "pause() { touch /gate/at$1; until [ -e /gate/go$1 ]; do sleep 0.05; done; }"
            var spec = bench.task("\(pause)\n\(script)", inputs: inputs)
            checkpoint = CheckpointSpec(
                folder: folder, interval: interval,
                start: start.map {
                    Checkpoint(token: .zero, sequence: 1, tree: $0, time: WallTime(milliseconds: 1))
                })
            spec.checkpoint = checkpoint
            try await adjust(&spec)
            let gate = "\(bench.folder)/allowed/\(id)"
            try Files.makeDirectory(gate)
            chmod(gate, 0o777)
            spec.volumes.append(VolumeMount(source: gate, target: "/gate", isReadOnly: false))
            self.spec = spec
            try await bench.start(id, spec)
        }

        private var gate: String { "\(bench.folder)/allowed/\(id)" }

        func reach(_ pause: Int) async throws {
            try await eventually("pause \(pause)") { Files.exists("\(gate)/at\(pause)") }
        }

        func leave(_ pause: Int) throws { try Files.write([], to: "\(gate)/go\(pause)") }

        func store(_ occasion: CheckpointRequest.Occasion, after previous: FileTree? = nil)
            async throws -> CheckpointResult
        {
            let request = CheckpointRequest(
                spec: checkpoint, files: TaskFiles(inputs: nil), occasion: occasion,
                previous: previous?.digest)
            let result: CheckpointResult? = await awaitCallback { done in
                bench.runner.storeCheckpoint(of: id, request) { done($0) }
            }
            return try #require(result)
        }

        /// Requests a checkpoint as the core does, retrying while the folder is busy.
        func tree(
            _ occasion: CheckpointRequest.Occasion = .periodic, after previous: FileTree? = nil
        )
            async throws -> FileTree
        {
            var result = CheckpointResult.unchanged
            try await eventually("the folder is quiet") {
                result = try await store(occasion, after: previous)
                return result.cause != .busy
            }
            guard case .stored(let tree) = result else { throw RunnerError("\(result)") }
            return tree
        }

        /// Stops the container as a drain does, and returns its exit code.
        func stop() async throws -> Int32? {
            bench.runner.perform(id, .noteEnd(.drained))
            bench.runner.perform(id, .stop(nil))
            guard case .exited(let status) = try await bench.end(of: id) else { return nil }
            return status.code
        }

        func output() async throws -> String {
            let end = try await bench.end(of: id)
            let text = await bench.log(id).map(\.text).joined()
            try #require(end == .exited(ExitStatus(code: 0)), "\(text)")
            return text
        }

        /// Waits until the runner's record of open files meets the condition.
        func await(_ condition: (OpenFileRecord) -> Bool) async throws {
            let folder = try #require(CheckpointFolder(in: bench.paths(id).work))
            try await eventually("open files") { condition(folder.openFiles) }
        }
    }

    private static let project = "mkdir -p out/ckpt; echo 0 >out/ckpt/sent; echo code >out/main"

    @Test(arguments: ["copied", "overlay", "user", "userns", "image"])
    func `the next attempt gets the checkpoint folder, without the inputs sent there`(
        kind: String
    )
        async throws
    {
        try await RunnerBench.run { bench in
            // This file's path is too long to be renamed on an overlay mount, so the runner must
            // copy the inputs instead of mounting them.
            let long = "; touch \(String(repeating: "x", count: 240))"
            let inputs = try bench.upload(Self.project + (kind == "copied" ? long : ""))
            func job(_ script: String, from start: FileTree?) async throws -> Job {
                try await Job(bench, script, folder: "out/ckpt", from: start, inputs: inputs) {
                    if kind == "image" { $0 = try await bench.inImage($0, #","User":"fox""#) }
                    if kind == "user" || kind == "userns" { $0.options.user = "77:78" }
                    $0.options.hasUserNamespace = kind == "userns"
                }
            }
            let describe = "find out -mindepth 1 -printf '%p %y %m %U %l\\n' | sort"
            let first = try await job(
                """
                cd out/ckpt; mv sent moved; mkdir -m 750 sub; echo 1 >sub/step; ln -s sub/step latest
                cd /work; \(describe); pause 1
                """, from: nil)
            #expect(bench.paths(first.id).work.inputLayers.isEmpty == (kind == "copied"))
            try await first.reach(1)
            let tree = try await first.tree()
            let files = ["latest->sub/step", "moved=0", "sub/", "sub/step=1"]
            #expect(try bench.listing(tree) == ["out/"] + ([""] + files).map { "out/ckpt/\($0)" })
            try first.leave(1)
            let second = try await job("\(describe); pause 1; echo 2 >out/ckpt/latest", from: tree)
            try await second.reach(1)
            #expect(try await second.store(.periodic, after: tree) == .unchanged)
            try second.leave(1)
            #expect(try await second.output() == first.output())
            let final = try bench.listing(await second.tree(.exited, after: tree))
            #expect(final.last == "out/ckpt/sub/step=2")
            let outputs = try await bench.storeOutputs(second.id, second.spec.files)
            #expect(try bench.listing(outputs.files) == final)
            #expect(outputs.inputNotice == "the checkpoint replaced 'out/ckpt' of the inputs")
        }
    }

    @Test func `a checkpoint waits for files open for writing, and across a pause between files`()
        async throws
    {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench,
                """
                exec 3>ckpt/model; printf half >&3; pause 1
                printf ' and half' >&3; exec 3>&-; echo 1 >ckpt/step; pause 2
                """)
            try await job.reach(1)
            async let tree = job.tree()
            try await job.await { $0.unfinished?.description == "ckpt/model" }
            try job.leave(1)
            let listing = try bench.listing(await tree)
            #expect(listing == ["ckpt/", "ckpt/model=half and half", "ckpt/step=1"])
        }
    }

    @Test func `an open log file is stored as it is, even after a daemon restart`() async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench,
                "exec 3>ckpt/log; echo 1 >ckpt/step; while :; do printf . >&3; sleep 0.05; done",
                every: .seconds(1))
            try await job.await { !$0.logs.isEmpty }
            let first = try await job.tree()
            #expect(try bench.listing(first).last == "ckpt/step=1")
            try bench.restart()
            _ = bench.runner.recover()
            let log = "\(bench.paths(job.id).work.root)/ckpt/log"
            let taken = Files.text(log)
            try await eventually("the log has grown") { Files.text(log) != taken }
            let second = try await job.tree(after: first)
            #expect(try await job.stop() == 143)
            try bench.restart()
            _ = bench.runner.recover()
            #expect(try await job.store(.killed, after: second).cause == nil)
        }
    }

    @Test func `a mapped file is read again although its times stay`() async throws {
        try await RunnerBench.run { bench in
            let program = """
                import ctypes, os
                libc = ctypes.CDLL(None); libc.mmap.restype = ctypes.c_void_p
                file = os.open("ckpt/weights", os.O_RDWR | os.O_CREAT); os.ftruncate(file, 1)
                address = libc.mmap(None, ctypes.c_size_t(1), 3, 1, file, ctypes.c_long(0))
                os.close(file)
                for step in (1, 2):
                    ctypes.memset(address, ord(str(step)), 1); open(f"/gate/at{step}", "w").close()
                    while not os.path.exists(f"/gate/go{step}"): libc.usleep(50000)
                """
            let job = try await Job(
                bench, "python3 -c '\(program)'", every: .seconds(1),
                inputs: try bench.upload("touch main"))
            try await job.reach(1)
            let first = try await job.tree()
            #expect(try bench.listing(first).last == "ckpt/weights=1")
            try job.leave(1)
            try await job.reach(2)
            #expect(try bench.listing(await job.tree(after: first)).last == "ckpt/weights=2")
        }
    }

    @Test func `only what has changed is read, and a folder may be renamed into place`()
        async throws
    {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench,
                """
                head -c 24M /dev/urandom >ckpt/base; echo 1 >ckpt/step; pause 1
                echo 2 >next; mv next ckpt/step; pause 2
                mkdir next; echo 3 >next/step; mv ckpt old; mv next ckpt; pause 3
                """, every: .seconds(20), inputs: try bench.upload("touch main"))
            try await job.reach(1)
            let first = try await job.tree()
            try job.leave(1)
            try await job.reach(2)
            // Use inotify to detect whether the file is opened again.
            let notices = inotify_init1(Int32(IN_NONBLOCK | IN_CLOEXEC))
            defer { close(notices) }
            let base = bench.paths(job.id).work.root + "/ckpt/base"
            try #require(inotify_add_watch(notices, base, UInt32(IN_OPEN)) >= 0)
            var buffer = [UInt8](repeating: 0, count: 256)
            let second = try await job.tree(after: first)
            #expect(second.sizeBytes == first.sizeBytes && read(notices, &buffer, 256) < 0)
            try job.leave(2)
            try await job.reach(3)
            #expect(try bench.listing(await job.tree(after: second)) == ["ckpt/", "ckpt/step=3"])
        }
    }

    @Test func `what changed while it was read is discarded`() async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench,
                "truncate -s 9M ckpt/a; echo 1 >ckpt/b; pause 1; echo 2 | tee ckpt/a >ckpt/b; pause 2",
                every: .seconds(20))
            try await job.reach(1)
            // Take all slots for large jobs, so that reading a large file blocks partway.
            let limit = LargeJobLimit()
            let (taken, release) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
            for _ in 0..<LargeJobLimit.jobsMax {
                Thread.detachNewThread {
                    limit.run {
                        var size = TreeProgress()
                        size.sizeBytes = .max
                        $0.admit(size)
                        taken.signal()
                        release.wait()
                    }
                }
                try await eventually("a slot") { taken.isSignaled }
            }
            let paths = bench.paths(job.id)
            let watch = CheckpointWatch(
                try #require(CheckpointFolder(in: paths.work)), paths,
                packer: CheckpointPacker(blobs: bench.blobs, limit: limit, sizeBytesMax: .max)
            ) { bench.processes(job.id) }
            defer { watch.end() }
            async let result: CheckpointResult? = awaitCallback { done in
                watch.store(previous: nil) { done($0) }
            }
            try await eventually("the file is being read") {
                Files.names(in: "/proc/self/fd").contains {
                    Files.linkTarget("/proc/self/fd/\($0)") == paths.work.root + "/ckpt/a"
                }
            }
            try job.leave(1)
            try await job.reach(2)
            for _ in 0..<LargeJobLimit.jobsMax { release.signal() }
            guard case .stored(let tree) = await result else { throw CheckpointFailure(.failed) }
            #expect(try bench.listing(tree) == ["ckpt/", "ckpt/a=2", "ckpt/b=2"])
        }
    }

    @Test(
        arguments: [
            ("trap 'echo 2 >ckpt/step; exit 0' TERM", 0, "ckpt/step=2"),
            ("echo 2 >ckpt/step; sleep 0.6", 143, "ckpt/step=2"),
            ("trap 'echo half >ckpt/step; sleep 0.6; exit 137' TERM", 137, nil),
            ("exec 3>ckpt/step; echo half >&3; sleep 0.6", 143, nil),
        ] as [(String, Int32, String?)])
    func `the final checkpoint is whole, or the last one takes its place among the outputs`(
        script: String, code: Int32, expected: String?
    ) async throws {
        try await RunnerBench.run { bench in
            let start = try bench.upload("mkdir ckpt; echo 1 >ckpt/step")
            let job = try await Job(
                bench, "\(script); pause 1", from: start, inputs: try bench.upload("touch main"))
            try await job.reach(1)
            #expect(try await job.stop() == code)
            // A program that has died no longer writes to its files, but may have left them
            // incomplete.
            async let periodic = job.store(.periodic, after: start)
            if let expected {
                let tree = try await job.tree(code < 128 ? .exited : .killed, after: start)
                #expect(try bench.listing(tree).last == expected)
            } else {
                guard
                    case .setAside(let tree, let failure) = try await job.store(
                        .killed, after: start)
                else { throw CheckpointFailure(.failed, detail: "it was not set aside") }
                #expect(failure.cause == .interrupted)
                #expect(try bench.listing(tree).last == "ckpt/step=half")
            }
            #expect(try await periodic.cause == .interrupted)
            let outputs = try await bench.storeOutputs(job.id, job.spec.files)
            #expect(try bench.listing(outputs.files) == ["ckpt/", expected ?? "ckpt/step=1"])
        }
    }

    @Test(
        arguments: [
            (":", nil, .empty), ("rmdir ckpt", nil, .empty),
            ("rmdir ckpt; ln -s /etc ckpt", nil, .notFolder),
            (":", "ln -s /etc ckpt", .notFolder), ("truncate -s 2T ckpt/huge", nil, .tooLarge),
            (
                "perl -e 'while (1) { open F, q(>ckpt/a); close F; select undef, undef, undef, 0.01 }' & :",
                nil, .busy
            ),
        ] as [(String, String?, CheckpointFailure.Cause)])
    func `a folder that cannot be stored fails with the right cause`(
        script: String, inputs: String?, cause: CheckpointFailure.Cause
    ) async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench, "\(script); pause 1", every: .seconds(1),
                inputs: try inputs.map { try bench.upload($0) })
            try await job.reach(1)
            // Retry if needed: on a loaded machine the program may stall long enough for the folder
            // to seem quiet.
            var result = try await job.store(.periodic)
            if cause == .busy, result.cause != .busy {
                try await eventually("the folder is busy") {
                    result = try await job.store(.periodic)
                    return result.cause == .busy
                }
            }
            #expect(result.cause == cause, "\(result)")
        }
    }

    @Test func `a checkpoint replaces a link among the inputs, and writes nothing through it`()
        async throws
    {
        try await RunnerBench.run { bench in
            let outside = bench.folder + "/outside"
            try Files.makeDirectory(outside + "/ckpt")
            let start = try bench.upload("mkdir -p out/ckpt; echo 1 >out/ckpt/step")
            for more in ["", "; touch \(String(repeating: "x", count: 240))"] {
                let job = try await Job(
                    bench, "cat out/ckpt/step", folder: "out/ckpt", from: start,
                    inputs: try bench.upload("ln -s \(outside) out" + more))
                #expect(try await job.output() == "1\n")
                #expect(Files.exists(outside + "/ckpt") && !Files.exists(outside + "/ckpt/step"))
            }
        }
    }

    @Test func `a child gets its parent's checkpoint instead of that folder of the outputs`()
        async throws
    {
        try await RunnerBench.run { bench in
            let outputs = try bench.upload("mkdir ckpt; echo half | tee ckpt/step ckpt/new >result")
            let checkpoint = try bench.upload("mkdir ckpt; echo 1 >ckpt/step")
            for (path, expected) in [("", "ckpt/step:1\nresult:half\n"), ("ckpt", "ckpt/step:1\n")]
            {
                var imported = ImportedFiles(
                    parent: bench.newID().task, parts: [OutputPart(tree: outputs.digest)],
                    path: path)
                imported.checkpoint = ImportedCheckpoint(folders: ["ckpt"], tree: checkpoint.digest)
                var spec = bench.task("grep -r . * | sort")
                spec.files?.imports = [imported]
                let (_, text, stored) = try await bench.complete(spec)
                #expect(text == expected && stored.inputNotice == nil)
            }
        }
    }
}

extension CheckpointResult {
    fileprivate var cause: CheckpointFailure.Cause? {
        switch self {
        case .notStored(let failure), .setAside(_, let failure): failure.cause
        case .stored, .storedWithRemark, .unchanged: nil
        }
    }
}

extension DispatchSemaphore {
    fileprivate var isSignaled: Bool { wait(timeout: .now()) == .success }
}
