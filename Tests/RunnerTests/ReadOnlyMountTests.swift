import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// No task may run under a container runtime that leaves read-only mounts writable.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ReadOnlyMountTests {
    /// Fakes a runtime that reports `version` and, like crun before 1.4, ignores `rro` (recursive
    /// read-only) on mounts.
    private func careless(_ version: String, in folder: TemporaryFolder) throws -> String {
        let script = """
            #!/bin/sh
            case " $* " in
            *" --version "*) echo "crun version \(version)"; exit ;;
            *" create "*) sed -i 's/,"rro"//g' config.json ;;
            esac
            exec \(try Programs.runtime(nil)) "$@"

            """
        let path = "\(folder.path)/runtime-\(version)"
        try Files.write(Array(script.utf8), to: path)
        makeExecutable(path)
        return path
    }

    @Test(arguments: [
        ("crun version 0.17\ncommit: 0e92", true), ("crun version 1.3", true),
        ("crun version 1.4", false), ("crun version 1.21", false), ("crun version UNKNOWN", false),
        ("runc version 1.0.0~rc93+ds1", true), ("runc version 1.1.5+ds1", false),
        ("youki version 0.1.0", false),
    ])
    func `versions without recursive read-only mounts are known`(output: String, isOld: Bool) {
        #expect(RuntimeVersion(output: output)?.isTooOld == isOld)
    }

    @Test(.needs("crun")) func `an old runtime is refused by name and version, or passed over`()
        throws
    {
        let folder = try TemporaryFolder()
        let (old, new) = (try careless("0.17", in: folder), try careless("1.21", in: folder))
        let error = #expect(throws: RunnerError.self) { try Programs.runtime(old) }
        #expect(error?.description.contains("crun 0.17") == true)
        #expect(try RuntimeVersion.firstUsable(of: [old, new]) == new)
    }

    @Test(.needsContainers)
    func `no program starts behind a writable mount, whatever version is claimed`() async throws {
        let folder = try TemporaryFolder()
        let runtime = try careless("9.9", in: folder)
        try await RunnerBench.run {
            $0.runtime = runtime
        } _: { bench in
            let volume = bench.folder + "/allowed"
            try Files.makeDirectory(volume)
            var spec = TaskSpec(command: ["touch", "/v/written"])
            spec.volumes = [VolumeMount(source: volume, target: "/v", isReadOnly: true)]
            let id = bench.newID()
            guard case .vanished(let reason) = try await bench.finish(id, spec) else {
                throw NeverHappened(description: "the node must give the task back")
            }
            #expect(reason.contains("crun 9.9") && reason.contains("/usr read-only"), "\(reason)")
            #expect(Files.names(in: volume).isEmpty)
            try await bench.leavesNothing(id)
        }
        withExtendedLifetime(folder) {}
    }

    @Test(.needsContainers)
    func `a read-only volume may hide a writable mount`() async throws {
        try await RunnerBench.run { bench in
            let volume = bench.folder + "/allowed"
            try Files.makeDirectory(volume + "/inner")
            var spec = TaskSpec(command: ["sh", "-c", "test ! -w /dev/shm -a ! -w /v/inner"])
            spec.options.tmpfs = [TmpfsMount(target: "/v/inner")]
            spec.volumes = ["/dev/shm", "/v"].map {
                VolumeMount(source: volume, target: $0, isReadOnly: true)
            }
            _ = try await bench.output(spec)
        }
    }

    /// Each row has an extra `mountinfo` line (parent ID, path, options and type), and the path
    /// that must be reported as wrongly writable.
    @Test(
        arguments: [
            ("1 0:0 / /dev rw - tmpfs", nil),
            ("2 0:0 / /a\\040b/disk rw - ext4", "/a b/disk"),
            ("3 0:0 / /a\\040b/out/disk rw - ext4", nil),
            ("1 0:0 / /a\\040b/hidden rw - ext4", nil),
            ("2 0:0 / /a\\040b rw - ext4", "/a b"),
            ("1 0:0 / /sys/fs/cgroup/memory rw - cgroup", "/sys/fs/cgroup/memory"),
        ] as [(String, String?)])
    func `visible mounts below a read-only one count, unless they were asked for`(
        extra: String, violation: String?
    ) {
        let lines = [
            "1 9 0:0 / / rw - overlay", "2 1 0:0 / /a\\040b ro,nosuid - ext4",
            "3 2 0:0 / /a\\040b/out rw - ext4", "4 " + extra,
        ]
        let check = ReadOnlyCheck(mountinfo: Array(lines.joined(separator: " x y\n").utf8))
        let mounts = [
            RootTree.Mount(target: ["a b"], source: "/x", isReadOnly: true),
            RootTree.Mount(target: ["a b", "out"], source: "/y", isReadOnly: false),
        ]
        #expect(check.violation(of: mounts, isRootReadOnly: false) == violation)
        #expect(check.violation(of: mounts, isRootReadOnly: true) == "/")
        let absent = RootTree.Mount(target: ["c"], source: "/z", isReadOnly: true)
        #expect(check.violation(of: [absent], isRootReadOnly: false) == "/c")
    }
}
