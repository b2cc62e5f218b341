import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Locates podman: `MAGPIE_TEST_PODMAN`, or else the installed program.
enum Podman {
    static let path: String? =
        ProcessInfo.processInfo.environment["MAGPIE_TEST_PODMAN"]
        ?? (try? Programs.find("podman", package: "podman"))
}

/// Compares what our tasks see with what podman's containers see on the same machine.
@Suite(
    .sharesCore, .serialized, .needsContainers,
    .enabled(
        if: Podman.path != nil,
        "podman is not installed: isolation is checked, but compared with nobody's"),
    .timeLimit(.minutes(30)))
struct PodmanTests {
    /// Prefixes of lines that describe the container rather than its privileges.
    private static let names = ["init: ", "processes: ", "mount ", "masked "]

    private func openings(_ text: String) -> Set<String> {
        let lines = text.split(separator: "\n").map(String.init)
        return Set(lines.filter { line in !Self.names.contains { line.hasPrefix($0) } })
    }

    /// Runs a script in the root file system `root`, under podman's defaults.
    private func underPodman(
        _ script: String, root: String, _ bench: RunnerBench
    ) throws -> String {
        let podman = try #require(Podman.path)
        // podman limits this path to 50 characters.
        let run = "/run/magpie-podman-\(getpid())"
        defer { Files.remove(run) }
        // podman's default ulimits are higher than some machines let root set.
        var arguments: [String] = []
        if let hidden = bench.cgroups.hidden { arguments += ["--hide", hidden] }
        arguments += [
            "--", podman, "--root", bench.folder + "/store", "--runroot", run + "/run",
            "--tmpdir", run + "/tmp", "--storage-driver", "vfs", "--runtime",
            bench.runner.configuration.runtime, "--cgroup-manager", "cgroupfs", "run", "--rm",
            "--network", "none", "--ulimit", "nofile=256:256", "--ulimit",
            "nproc=1024:1024", "-v", "/usr:/usr:ro", "--rootfs",
            root, "sh", "-c", script,
        ]
        let result = try Programs.run(bench.runner.configuration.launcher, arguments)
        try #require(result.code == 0, "\(result.output)")
        return result.output
    }

    @Test func `a task has no more access than under podman`() async throws {
        try await RunnerBench.run { bench in
            let root = try bench.hostLikeRoot()
            for directory in ["mnt", "proc", "sys", "dev", "run", "root", "var/tmp"] {
                try Files.makeDirectory("\(root)/\(directory)", mode: 0o755)
            }
            var spec = TaskSpec(command: ["sh", "-c", IsolationTests.look])
            spec.rootfs = .directory(root)
            spec.volumes = [VolumeMount(source: "/usr", target: "/usr", isReadOnly: true)]
            let ours = openings(try await bench.output(spec))
            let theirs = openings(try underPodman(IsolationTests.look, root: root, bench))
            print("ours alone: \(ours.subtracting(theirs).sorted())")
            print("podman's alone: \(theirs.subtracting(ours).sorted())")
            // Where Magpie's isolation differs from podman's, it must be stricter.
            let stricter: Set = ["NoNewPrivs: 1", "keyctl: refused"]
            #expect(ours.subtracting(theirs).subtracting(stricter) == [])
        }
    }
}
