import OperatingSystem
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests which output an exec session's client still gets if the container is removed before the
/// client has read everything.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30))) struct ExecSessionEndTests {
    @Test func `output and exit code outlive the container`() async throws {
        try await RunnerBench.run {
            $0.execSilenceMax = .seconds(3_600)
        } _: { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "1000"]))
            // Write more than the output buffer holds, so that the last bytes stay in the pipe.
            let count = ExecOutputBuffer.sizeBytesMax + 1_000
            let program = ExecProgram(command: ["sh", "-c", "head -c \(count) /dev/zero; exit 3"])
            let key = try await bench.open(id, .program(program))
            while case .output(_, 0, nil) = await bench.runner.execSession(
                id, key, .read(from: 0, waitAtMost: .seconds(10)))
            {}
            try await eventually("the program has ended") { bench.processes(id).count == 1 }
            bench.runner.perform(id, .kill)
            _ = try await bench.end(of: id)
            bench.runner.perform(id, .remove)
            try await eventually("it is removed") { !Files.exists(bench.paths(id).bundle) }

            let result = try await bench.output(of: id, key)
            #expect(result.bytes.count == count && result.end == .exited(3))
            #expect(await bench.runner.execSession(id, key, .close) == .done)
            try await eventually("nothing is left") {
                Files.names(in: bench.execSessionsDirectory).isEmpty
            }
        }
    }
}
