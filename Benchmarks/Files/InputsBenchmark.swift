import ArgumentParser
import Foundation
import Subprocess
import SystemPackage

/// Measures the overhead of inputs and an environment that the node has already cached.
struct InputsBenchmark: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "inputs",
        abstract: "Tasks whose inputs are on the node, beside tasks without any.",
        discussion: """
            Times are medians in seconds, from command to exit code, with one daemon. The commands \
            that are compared take turns, after one round that is not timed. Needs root.
            """)

    @Option(help: "Size of the project's one incompressible file, in MiB.") var mebibytes = 2_048
    @Option(help: "Number of its small files.") var files = 20_000
    @Option(help: "Number of members of the array.") var members = 50
    @Option(help: "Number of times that each command is timed.") var rounds = 5
    @Option(help: "A virtual environment with scikit-learn; without it the sweep is left out.")
    var venv: String?
    @Option(help: "Folder for the files and the daemon's data.") var folder: String?

    private static let sweep = """
        import sys
        from sklearn.datasets import load_digits
        from sklearn.model_selection import cross_val_score
        from sklearn.svm import SVC
        print(cross_val_score(SVC(C=float(sys.argv[1])), *load_digits(return_X_y=True)).mean())

        """

    func validate() throws {
        guard mebibytes > 0, files > 0, members > 0, rounds > 0 else {
            throw ValidationError("--mebibytes, --files, --members and --rounds must be at least 1")
        }
    }

    func run() async throws {
        try await BenchFolder.use("inputs", below: folder) { folder in
            let report = try await BenchNode.withCluster(of: 1, in: folder) { nodes in
                var report = try await measureProject(on: nodes[0], in: folder)
                if let venv { report["sweep"] = try await measureSweep(venv, nodes[0], in: folder) }
                return report
            }
            try BenchFolder.print(report)
        }
    }

    private func measureProject(on node: BenchNode, in folder: String) async throws -> [String: Any]
    {
        let data = "\(folder)/project/data"
        try FileManager.default.createDirectory(atPath: data, withIntermediateDirectories: true)
        try FilesWorkload.large(mebibytes: mebibytes).write(to: data)
        try FilesWorkload.small(count: files).write(to: data)
        let shell = Shell(node: node, folder: folder, project: "\(folder)/project")
        let array = "client run --array 1-\(members)"
        let withInput = "\(array) --here test -s data/large"
        let first = try await shell.seconds("echo >train.py; client run --here true")
        let times = try await compare(
            [
                "\(array) true", withInput, "client run true",
                "date +%N >>train.py; client run --here true",
                "date +%N >>data/0/0.txt; client run --here true",
            ], in: shell)
        let before = try shell.writtenBytes()
        _ = try await shell.seconds(withInput)
        let written = (try shell.writtenBytes() - before) / Double(members) / Double(1 << 20)
        return [
            "mebibytes": mebibytes, "files": files, "members": members, "rounds": rounds,
            "first_run_seconds": first,
            "array": rounded([
                "without_input_seconds": times[0], "with_input_seconds": times[1],
                "ratio": times[1] / times[0], "written_mib_per_member": written,
            ]),
            "after_a_change": rounded([
                "without_input_seconds": times[2], "in_the_code_seconds": times[3],
                "in_the_data_seconds": times[4],
            ]),
        ]
    }

    private func measureSweep(_ venv: String, _ node: BenchNode, in folder: String) async throws
        -> [String: Double]
    {
        let project = "\(folder)/sweep"
        try FileManager.default.createDirectory(atPath: project, withIntermediateDirectories: true)
        try Self.sweep.write(toFile: "\(project)/sweep.py", atomically: false, encoding: .utf8)
        let shell = Shell(node: node, folder: folder, project: project, venv: venv)
        // For a fair comparison, `xargs` and Magpie each run two single-threaded processes at a
        // time (the daemon offers four cores). Allow Python's bytecode cache, as most users do.
        let prelude = #"seq 20 >points; . "$VENV/bin/activate"; unset PYTHONDONTWRITEBYTECODE; "#
        let times = try await compare(
            [
                prelude + "OMP_NUM_THREADS=1 xargs -P2 -n1 python sweep.py <points",
                prelude + "client run --here --with-env --cpus 2 -e OMP_NUM_THREADS=1 "
                    + "-e OPENBLAS_NUM_THREADS=1 --each-line points python sweep.py {}",
            ], in: shell)
        return rounded([
            "xargs_seconds": times[0], "magpie_seconds": times[1], "ratio": times[1] / times[0],
        ])
    }

    /// The median time of each command.
    private func compare(_ commands: [String], in shell: Shell) async throws -> [Double] {
        var times = commands.map { _ in [Double]() }
        for round in 0...rounds {
            for (index, command) in commands.enumerated() {
                let seconds = try await shell.seconds(command)
                if round > 0 { times[index].append(seconds) }
            }
        }
        return times.map { Sample($0).quantile(0.5) }
    }

    private func rounded(_ figures: [String: Double]) -> [String: Double] {
        figures.mapValues { ($0 * 1_000).rounded() / 1_000 }
    }
}

/// A user's shell in a project, with `client` pointed at the benchmark's node.
private struct Shell {
    let node: BenchNode
    let folder: String
    let project: String
    var venv = ""

    /// Syncs the disk, then times a command line.
    func seconds(_ command: String) async throws -> Double {
        try await SystemProgram.run("sync", ["--file-system", folder])
        let begin = ContinuousClock.now
        let result = try await Subprocess.run(
            .name("sh"), arguments: ["-ec", #"client() { "$CLIENT" "$@"; }; "# + command],
            environment: .inherit.updating([
                "CLIENT": BenchNode.path("client").string, "VENV": venv,
                "MAGPIE_NODE": "unix:\(node.directory)/api.sock",
                "XDG_CACHE_HOME": "\(folder)/cache",
            ]), workingDirectory: FilePath(project), output: .discarded,
            error: .string(limit: 1 << 20))
        guard result.terminationStatus.isSuccess else {
            throw BenchFailure("\(command): \(result.standardError)")
        }
        return (.now - begin) / .seconds(1)
    }

    /// The bytes that the daemon has written to disk so far.
    func writtenBytes() throws -> Double {
        let lines = try String(contentsOfFile: "/proc/\(node.process)/io", encoding: .utf8)
        guard let line = lines.split(separator: "\n").first(where: { $0.hasPrefix("write_bytes") }),
            let bytes = line.split(separator: " ").last.flatMap({ Double($0) })
        else { throw BenchFailure("the kernel does not count what a process writes") }
        return bytes
    }
}
