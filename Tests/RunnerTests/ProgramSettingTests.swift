import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// What numerical programs expect of their container: shared memory, thread counts and limits.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct ProgramSettingTests {
    @Test func `only the task's memory limits its shared memory`() async throws {
        try await RunnerBench.run { (bench) async throws in
            let fill = "head -c 77M /dev/zero >/dev/shm/batch && stat -c %s /dev/shm/batch"
            var spec = TaskSpec.uncapped("sh", "-c", fill)
            #expect(try await bench.output(spec) == "\(77 << 20)\n")
            (spec.unnamedLimits, spec.resources.memoryBytes) = ([], 128 << 20)
            #expect(try await bench.output(spec) == "\(77 << 20)\n")
            guard RunnerBench.hasGroups else { return }
            spec.resources.memoryBytes = 32 << 20
            guard case .exited(let status) = try await bench.finish(bench.newID(), spec) else {
                throw RunnerError("the task must run")
            }
            #expect(status.wasOutOfMemory)
        }
    }

    @Test func `thread counts follow the CPU limit, unless somebody has set them`() async throws {
        let show = [
            "sh", "-c", "echo ${OMP_NUM_THREADS--} ${OPENBLAS_NUM_THREADS--} ${GOMAXPROCS--}",
        ]
        try await RunnerBench.run { (bench) async throws in
            var spec = TaskSpec(command: show)
            for (millis, count) in [(100, 1), (1_000, 1), (1_500, 2)] {
                spec.resources.cpuMillis = UInt32(millis)
                #expect(try await bench.output(spec) == "\(count) \(count) \(count)\n")
            }
            var image = try await bench.inImage(spec, #","Env":["OMP_NUM_THREADS=5"]"#)
            image.volumes = [VolumeMount(source: "/usr", target: "/usr", isReadOnly: true)]
            #expect(try await bench.output(image) == "5 - 2\n")
            spec.environment = ["OPENBLAS_NUM_THREADS=7"]
            #expect(try await bench.output(spec) == "2 7 2\n")
            (spec.environment, spec.command) = ([], ["sleep", "300"])
            let id = bench.newID()
            try await bench.start(id, spec)
            var session = ExecProgram(command: show)
            #expect(try await bench.exec(id, session).output == "2 2 2\n")
            session.environment = ["OMP_NUM_THREADS=3"]
            #expect(try await bench.exec(id, session).output == "3 - 2\n")
            (spec.unnamedLimits, spec.command) = (.all, show)
            #expect(try await bench.output(spec) == "- - -\n")
        }
    }

    @Test func `a limit above the node's is refused with the highest that works`() async throws {
        try await RunnerBench.run { (bench) async throws in
            var spec = TaskSpec(command: ["sh", "-c", "ulimit -Hn"])
            spec.options.ulimits = [Ulimit(kind: .nofile, soft: .max, hard: .max)]
            let highest = OpenFiles.atStart.hard
            #expect(try await bench.failure(spec).message.hasSuffix("--ulimit nofile=\(highest)"))
            spec.options.ulimits = [Ulimit(kind: .nofile, soft: highest, hard: highest)]
            #expect(try await bench.output(spec) == "\(highest)\n")
        }
    }

    /// Whether this process has CAP_SYS_RESOURCE on the host.
    private static var mayRaiseLimits: Bool {
        let line = Files.text("/proc/self/status")?.split(separator: "\n").first {
            $0.hasPrefix("CapEff:")
        }
        let mask = line.flatMap { UInt64($0.suffix(16), radix: 16) } ?? 0
        return RootlessUser.current == nil && mask & 1 << 24 != 0
    }

    @Test(.enabled(if: mayRaiseLimits, "raising a hard limit needs CAP_SYS_RESOURCE"))
    func `a task can lock all of its memory`() async throws {
        ProcessLimits.allowLockedMemory()
        try await RunnerBench.run { (bench) async throws in
            var spec = TaskSpec(command: ["sh", "-c", "ulimit -l"])
            spec.options.ulimits = [Ulimit(kind: .memlock, soft: .max, hard: .max)]
            #expect(try await bench.output(spec) == "unlimited\n")
        }
    }

    @Test func `a task is told when its files hide those of its image`() async throws {
        try await RunnerBench.run { (bench) async throws in
            let root = try bench.hostLikeRoot()
            var spec = TaskSpec(command: ["true"])
            spec.rootfs = .directory(root)
            spec.volumes = [VolumeMount(source: "/usr", target: "/usr", isReadOnly: true)]
            spec.files = TaskFiles(inputs: nil)
            for hasOwn in [false, true] {
                try Files.makeDirectory(root + (hasOwn ? "/work/model" : "/work"))
                let id = bench.newID()
                _ = try await bench.finish(id, spec)
                #expect(bench.notes(of: id).joined().contains("hide those") == hasOwn)
            }
        }
    }

    @Test func `a shell's locale that the node lacks becomes one with UTF-8`() async throws {
        try await RunnerBench.run { (bench) async throws in
            var spec = TaskSpec(command: ["sh", "-c", "echo $LANG $LC_TIME $LC_NAME"])
            spec.environment = ["LANG=xx_XX.UTF-8", "LC_TIME=POSIX", "LC_NAME=xx_XX"]
            spec.localVariables = Array(spec.environment[..<2])
            #expect(try await bench.output(spec) == "C.UTF-8 POSIX xx_XX\n")
        }
    }
}
