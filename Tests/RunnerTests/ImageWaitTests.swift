import Dispatch
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Tasks that wait for their image hold up no other task.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct ImageWaitTests {
    @Test func `a task runs while a hundred others wait for their image to be unpacked`()
        async throws
    {
        let files = try ImageBench()
        let layout = try files.layout("layout", layers: [Array("no archive".utf8)])
        try await RunnerBench.run { bench in
            let images = bench.runner.images
            let image = try await images.import(layout, as: imageName("box"))
            var spec = TaskSpec(command: ["true"])
            spec.rootfs = .image(try imageName("box"), image)
            let waiting = (0..<100).map { _ in bench.newID() }
            let gate = DispatchSemaphore(value: 0)
            do {
                for _ in 0..<ImageStore.heavyMax { images.unpacks.add { gate.wait() } }
                defer { for _ in 0..<ImageStore.heavyMax { gate.signal() } }
                for id in waiting { bench.runner.perform(id, .create(spec)) }
                let end = try await bench.finish(bench.newID(), TaskSpec(command: ["true"]))
                #expect(end == .exited(ExitStatus(code: 0)))
            }
            for id in waiting { try await bench.await(id) { $0.isEnd } }
        }
    }
}
