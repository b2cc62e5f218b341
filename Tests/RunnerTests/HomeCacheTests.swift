import Model
import TestSupport
import Testing

@testable import Runner

/// Tests the submitter's `~/.cache` folder, which a node keeps from one task to the next.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct HomeCacheTests {
    private func task(_ bench: RunnerBench, _ script: String, of submitter: String) -> TaskSpec {
        var spec = bench.task("cd ~/.cache; \(script)")
        (spec.livesAtHome, spec.cacheGeneration, spec.submitter) = (true, 0, submitter)
        (spec.localHome, spec.localPaths) = ("/home/a", ["/home/a/project"])
        return spec
    }

    @Test func `another submitter with the same paths has another cache`() async throws {
        try await RunnerBench.run { bench in
            var counts = ""
            for submitter in ["one", "two", "one"] {
                counts += try await bench.complete(
                    task(bench, "echo >>runs; wc -l <runs", of: submitter)
                ).text
            }
            #expect(counts == "1\n1\n2\n")
        }
    }

    @Test func `a task's disk use has what it adds to the cache, and not what was there`()
        async throws
    {
        try await RunnerBench.run { bench in
            _ = try await bench.complete(task(bench, "head -c 8M /dev/urandom >old", of: "one"))
            let id = bench.newID()
            let script = "head -c 2M /dev/urandom >part; mv part new; exec sleep 600"
            try await bench.start(id, task(bench, script, of: "one"))
            let cache = try #require(HomeCaches.folder(of: bench.paths(id)))
            try await eventually("the task has written") { Files.exists("\(cache)/new") }
            let survey = DiskSurvey(bench.paths(id), processes: [])
            while !survey.isDone { survey.advance() }
            #expect((2 << 20..<8 << 20).contains(survey.total.bytes))
        }
    }
}
