import Dispatch
import FileTrees

/// Bounds how many large trees are packed or unpacked at once; small ones never wait.
///
/// A job need not know its size in advance: it takes a slot when its progress shows it to be large.
struct LargeJobLimit: Sendable {
    /// How many large jobs run at once; each holds buffers of several MiB.
    static let jobsMax = 3
    /// The most bytes that a job may process and still count as small.
    static let smallSizeBytesMax: UInt64 = 8 << 20
    /// The most files, folders and links that a job may process and still count as small.
    static let smallEntryCountMax: UInt64 = 4_096

    private let slots = DispatchSemaphore(value: LargeJobLimit.jobsMax)

    /// One job's handle on a concurrency slot; use it only on the job's own thread.
    final class Ticket {
        private let slots: DispatchSemaphore
        fileprivate var hasSlot = false

        fileprivate init(_ slots: DispatchSemaphore) { self.slots = slots }

        /// Blocks a large job until it gets a concurrency slot or is canceled; a small job needs no
        /// slot.
        func admit(_ size: TreeProgress, isCanceled: () -> Bool = { false }) {
            guard
                size.sizeBytes > LargeJobLimit.smallSizeBytesMax
                    || size.entryCount > LargeJobLimit.smallEntryCountMax
            else { return }
            while !hasSlot, !isCanceled() {
                hasSlot = slots.wait(timeout: .now() + .milliseconds(100)) == .success
            }
        }
    }

    /// Runs a job, and frees its slot afterwards.
    func run<Value>(_ job: (Ticket) throws -> Value) rethrows -> Value {
        let ticket = Ticket(slots)
        defer { if ticket.hasSlot { slots.signal() } }
        return try job(ticket)
    }
}
