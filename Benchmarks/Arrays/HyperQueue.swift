import Subprocess

/// HyperQueue from its Python package, with one worker on all cores.
struct HyperQueue {
    private let python: String

    /// Prints the seconds from submission to the end; building the job in Python is not timed.
    private static let script = """
        import pathlib, sys, time
        from hyperqueue import Job
        from hyperqueue.cluster import LocalCluster, WorkerConfig
        folder = pathlib.Path(sys.argv[2])
        folder.mkdir()
        with LocalCluster(str(folder), WorkerConfig()) as cluster:
            client, job = cluster.client(), Job()
            for _ in range(int(sys.argv[1])):
                job.program(["true"], stdout=None, stderr=None)
            began = time.monotonic()
            assert client.wait_for_jobs([client.submit(job)])
            print(time.monotonic() - began)
        """

    /// Fails if the Python interpreter lacks the HyperQueue package.
    init?(python: String) async {
        guard (try? await Tool.run("/usr/bin/env", [python, "-c", "import hyperqueue"])) != nil
        else { return nil }
        self.python = python
    }

    /// Runs `true` `count` times, and returns the elapsed seconds.
    ///
    /// HyperQueue listens on every address, so it gets a network namespace with only loopback.
    func run(count: Int, in folder: String) async throws -> Double {
        let arguments = [
            "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
            #"ip link set lo up && exec "$@""#, "sh", python, "-c", HyperQueue.script, "\(count)",
            folder,
        ]
        let result = try await Subprocess.run(
            .name("unshare"), arguments: Arguments(arguments), output: .string(limit: 1 << 20),
            error: .string(limit: 16 << 20))
        guard result.terminationStatus.isSuccess,
            let seconds = result.standardOutput.split(separator: "\n").last.flatMap({ Double($0) })
        else { throw BenchFailure("HyperQueue failed: \(result.standardError.suffix(1_000))") }
        return seconds
    }
}
