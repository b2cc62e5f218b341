import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests whether the task or its node is blamed when a container cannot be created.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct TrialTests {
    @Test func `a failed creation is the task's fault if a trial container works`() async throws {
        try await RunnerBench.run { bench in
            var spec = TaskSpec(command: ["true"])
            // The kernel limits hostnames to 64 bytes.
            spec.options.hostname = String(repeating: "x", count: 65)
            let id = bench.newID()
            guard case .failed(let failure) = try await bench.finish(id, spec) else {
                Issue.record("it must fail")
                return
            }
            #expect(failure.code == 125)
            try await bench.leavesNothing(id)
            // The runner created a trial container to learn whether the task or the node is at
            // fault. That container must be cleaned up too.
            let places = ["bundles", "exits", "runtime"].map {
                "\(bench.runner.configuration.runDirectory)/\($0)"
            }
            for place in places + ["\(bench.folder)/layers"] {
                #expect(Files.names(in: place).isEmpty, "\(place)")
            }
            #expect(bench.cgroups.names(below: bench.group).isEmpty)
            #expect(Files.names(in: "\(bench.folder)/logs") == ["\(id)"])
        }
    }

    /// A timeout does not show that the task is at fault: the disk may have hung and since
    /// recovered.
    @Test func `a container that is not made in time has not failed`() async throws {
        let folder =
            FileManager.default.temporaryDirectory.path + "/magpie-slow-\(UUID().uuidString)"
        try Files.makeDirectory(folder)
        defer { Files.remove(folder) }
        let wrapper = folder + "/runtime"
        let script = """
            #!/bin/sh
            case " $* " in *" create "*) mkdir \(folder)/hung 2>/dev/null && exec sleep 1000 ;; esac
            exec \(try Programs.runtime(nil)) "$@"

            """
        try Files.write(Array(script.utf8), to: wrapper)
        makeExecutable(wrapper)
        try await RunnerBench.run {
            $0.runtime = wrapper
            $0.makeTimeMax = .seconds(2)
        } _: { bench in
            let id = bench.newID()
            let end = try await bench.finish(id, TaskSpec(command: ["true"]))
            #expect(end.isVanished, "\(end)")
            try await bench.leavesNothing(id)
        }
    }
}
