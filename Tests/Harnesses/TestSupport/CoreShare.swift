import Foundation
package import Testing

/// Limits how many tests with real processes, sockets or disks run at once, according to the number
/// of cores.
///
/// Swift Testing would start them all at once. A test's cases run one after another, and its time
/// limit counts from when it is allowed to start.
package struct CoreShare: TestTrait, SuiteTrait, TestScoping {
    fileprivate static let slotsPerCore = 3
    /// The most cores that tests may use; running more clusters at once would exceed the kernel's
    /// default limit on inotify instances.
    private static let coresMax = 4

    private static let slots: TestSlots = {
        let slots = TestSlots(capacity: 0)
        Task.detached {
            try await awaitFreeThreads()
            await slots.give(
                min(ProcessInfo.processInfo.activeProcessorCount, coresMax) * slotsPerCore)
        }
        return slots
    }()

    fileprivate let share: Int

    package var isRecursive: Bool { true }

    package func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        test.isSuite || testCase != nil ? nil : self
    }

    package func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        await Self.slots.take(share, for: "\(test.id)")
        defer { Task.detached { await Self.slots.give(share) } }
        try await ParallelizationTrait.serialized.provideScope(for: test, testCase: nil) {
            try await SuiteTimes.count(test) { try await KeptLogs.ifFailing(test, function) }
        }
    }

    /// Waits until the compute-only tests, which this trait does not limit, have freed some
    /// threads.
    ///
    /// While they occupy all threads, the connections of other tests would time out.
    private static func awaitFreeThreads() async throws {
        var promptCount = 0
        while promptCount < 20 {
            let time = try await ContinuousClock().measure {
                try await Task.sleep(for: .milliseconds(10))
            }
            promptCount = time < .milliseconds(500) ? promptCount + 1 : 0
        }
    }
}

extension Trait where Self == CoreShare {
    /// For a suite whose tests mostly wait.
    package static var sharesCore: Self { CoreShare(share: 1) }
    /// A trait that reserves a whole core, for tests that keep a core busy, block a thread, or must
    /// finish a step before one of Magpie's timeouts.
    package static var needsCore: Self { CoreShare(share: CoreShare.slotsPerCore) }
}
