import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests of terminals and offered pipes whose client is gone.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30))) struct HangUpTests {
    private func start(_ script: String, in bench: RunnerBench, hasClient: Bool = true) async throws
        -> ContainerID
    {
        var spec = TaskSpec(command: ["bash", "-c", script])
        (spec.options.hasInput, spec.options.terminal) = (true, TerminalSize(rows: 24, columns: 80))
        let id = bench.newID()
        try await bench.start(id, spec)
        if hasClient { _ = try await bench.open(id, .input) }
        return id
    }

    @Test func `only a program that has drained an offered pipe is killed`() async throws {
        try await RunnerBench.run {
            $0.execSilenceMax = .milliseconds(100)
        } _: { bench in
            var ids: [ContainerID] = []
            for script in ["sleep 1000", "read line; sleep 1000", "cat"] {
                var spec = TaskSpec(command: ["sh", "-c", script])
                spec.isOfferedInput = true
                let id = bench.newID()
                try await bench.start(id, spec)
                let key = try await bench.open(id, .input)
                _ = await bench.runner.execSession(
                    id, key, .write(Array("1\n2\n".utf8), at: 0, isEnd: false))
                ids.append(id)
            }
            #expect(try await bench.end(of: ids[2]) == .exited(ExitStatus(code: 137)))
            #expect(bench.notes(of: ids[2]).contains { $0.contains("client with its input") })
            for id in ids.prefix(2) { #expect(!bench.processes(id).isEmpty) }
        }
    }

    @Test func `a shell is hung up at its prompt, but not while it runs a command`() async throws {
        try await RunnerBench.run {
            $0.execSilenceMax = .milliseconds(400)
        } _: { bench in
            let working = try await start("sleep 1000; exec bash --norc", in: bench)
            let looping = try await start("while :; do read -t 0.01; done", in: bench)
            let detached = try await start("exec bash --norc", in: bench, hasClient: false)
            // Each idle shell takes a whole timeout, so the others have outlasted two.
            for (script, code) in [("exec bash --norc", 129), ("trap '' HUP; read", 137)] {
                let idle = try await start(script, in: bench)
                #expect(try await bench.end(of: idle) == .exited(ExitStatus(code: Int32(code))))
                #expect(bench.notes(of: idle).count { $0.hasPrefix("hung up") } == 1)
            }
            for id in [working, looping, detached] { #expect(!bench.processes(id).isEmpty) }
            for process in bench.processes(working) where ContainerProcess(process)?.name == "sleep"
            {
                kill(process, SIGTERM)
            }
            #expect(try await bench.end(of: working) == .exited(ExitStatus(code: 129)))
        }
    }
}
