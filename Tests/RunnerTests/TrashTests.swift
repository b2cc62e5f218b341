import Dispatch
import Glibc
import Model
import Synchronization
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// A daemon cannot renew its lease until it has started, so startup must not wait for large
/// directories to be deleted.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct TrashTests {
    @Test(.needsContainers)
    func `layers without a bundle are out of the way at once, and removed later`()
        async throws
    {
        try await RunnerBench.run { bench in
            let runner = bench.runner
            let layer = bench.paths(bench.newID()).layer
            try Files.makeDirectory(layer + "/upper/home")
            bench.janitor.sweep.whileHeld {
                #expect(runner.recover().isEmpty)
                #expect(!Files.exists(layer) && !bench.janitor.trash.isEmpty)
            }
            try await bench.janitor.sweep.drain()
            #expect(bench.janitor.trash.isEmpty)
            // Trash left by an earlier daemon is removed by the next one.
            try Files.makeDirectory(bench.janitor.trash.directory + "/old/upper")
            #expect(runner.recover().isEmpty)
            try await bench.janitor.sweep.drain()
            #expect(bench.janitor.trash.isEmpty)
            // Recovery does not wait even if the move to the trash fails, as on a full disk.
            Files.remove(bench.janitor.trash.directory)
            try Files.write([], to: bench.janitor.trash.directory)
            try Files.makeDirectory(layer + "/upper/home")
            bench.janitor.sweep.whileHeld {
                #expect(runner.recover().isEmpty)
                #expect(Files.exists(layer))
            }
            try await bench.janitor.sweep.drain()
            #expect(!Files.exists(layer))
        }
    }

    @Test func `a store opens before an earlier daemon's leftovers are removed`() async throws {
        let bench = try ImageBench()
        let unpacked = "unpacked/\(ImageDigest(of: [1]).hex)"
        let incoming = "incoming/\(ImageDigest(of: [2]).hex)"
        try bench.shell(
            "cd store && mkdir -p work/XYZ/rootfs trash/old \(unpacked) && echo half > \(incoming)")
        let sweep = BlockingQueue(width: 1)
        func names(_ folder: String) -> [String] {
            Files.names(in: "\(bench.store.directory)/\(folder)")
        }
        try sweep.whileHeld {
            let later = try ImageStore(
                directory: bench.store.directory, limits: ImageLimits(), searchPath: nil,
                clock: { 0 }, sweep: sweep)
            #expect(later.notices.isEmpty)
            #expect(["work", "unpacked", "incoming"].flatMap(names).isEmpty)
            #expect(names("trash").count == 4)
        }
        try await sweep.drain()
        #expect(names("trash").isEmpty)
    }
}

extension BlockingQueue {
    /// Runs `body` while this serial queue is blocked.
    ///
    /// The queue is unblocked after a timeout, so a `body` that waits for it fails the test instead
    /// of deadlocking.
    func whileHeld(_ body: () throws -> Void) rethrows {
        let gate = DispatchSemaphore(value: 0)
        let hasExpired = Atomic(false)
        add {
            hasExpired.store(gate.wait(timeout: .now() + 300) == .timedOut, ordering: .releasing)
        }
        defer { gate.signal() }
        try body()
        if hasExpired.load(ordering: .acquiring) { Issue.record("the body waited for the queue") }
    }

    /// Waits until the queue is empty, or the test is canceled.
    func drain() async throws {
        try await awaitBlocking { self.waitUntilEmpty() }
    }
}
