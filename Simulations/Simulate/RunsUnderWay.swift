import Glibc
import Synchronization

/// Tells which runs are under way when the process is ended: by a trap in the core, or by somebody who
/// has waited for a run long enough.
enum RunsUnderWay {
    /// A line of text that a signal's handler can write: it stays where it is, and is never freed.
    private struct Slot: ~Copyable {
        /// How long the text is; 0 while the slot is free, and -1 while its text is being changed.
        let count = Atomic(0)
        let text = UnsafeMutablePointer<UInt8>.allocate(capacity: RunsUnderWay.lineBytesMax)
    }

    /// How many runs are remembered at a time: more than there are cores.
    private static let slotsMax = 1_024
    /// How much of a line is kept, in bytes.
    private static let lineBytesMax = 512
    private static let signals = [SIGILL, SIGTRAP, SIGABRT, SIGSEGV, SIGBUS, SIGINT, SIGTERM]

    nonisolated(unsafe) private static let slots = {
        let slots = UnsafeMutablePointer<Slot>.allocate(capacity: slotsMax)
        for index in 0..<slotsMax { (slots + index).initialize(to: Slot()) }
        return slots
    }()

    /// Has the process write the lines of all runs under way to standard error before a signal ends it.
    static func tellAtEnd() {
        // What a handler touches must be there before.
        _ = slots
        for number in signals {
            signal(number) { number in
                RunsUnderWay.tell()
                signal(number, SIG_DFL)
                raise(number)
            }
        }
    }

    /// Performs a run, which `line` describes.
    static func perform<Output>(_ line: String, _ run: () -> Output) -> Output {
        let slot = (0..<slotsMax).first { index in
            slots[index].count.compareExchange(
                expected: 0, desired: -1, ordering: .acquiringAndReleasing
            ).exchanged
        }
        guard let slot else { return run() }
        let bytes = Array((line + "\n").utf8.prefix(lineBytesMax))
        slots[slot].text.update(from: bytes, count: bytes.count)
        slots[slot].count.store(bytes.count, ordering: .releasing)
        defer { slots[slot].count.store(0, ordering: .releasing) }
        return run()
    }

    /// For a signal's handler: no memory is taken, and no lock.
    private static func tell() {
        write("terminated during these runs; one of them may be the cause:\n")
        for index in 0..<slotsMax {
            let count = slots[index].count.load(ordering: .acquiring)
            if count > 0 { _ = Glibc.write(STDERR_FILENO, slots[index].text, count) }
        }
    }

    private static func write(_ text: StaticString) {
        _ = Glibc.write(STDERR_FILENO, text.utf8Start, text.utf8CodeUnitCount)
    }
}
