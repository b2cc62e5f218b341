import Glibc
import Synchronization

/// Prints the runs in progress when a trap or a signal ends the process.
enum RunsUnderWay {
    /// A line of text for the signal handler to write; it is never moved or freed.
    private struct Slot: ~Copyable {
        /// How long the text is; 0 while the slot is free, and -1 while its text is being changed.
        let count = Atomic(0)
        let text = UnsafeMutablePointer<UInt8>.allocate(capacity: RunsUnderWay.lineBytesMax)
    }

    /// The most runs in progress that can be tracked; it exceeds the number of cores.
    private static let slotsMax = 1_024
    /// The maximum length of a run's description, in bytes.
    private static let lineBytesMax = 512
    private static let signals = [SIGILL, SIGTRAP, SIGABRT, SIGSEGV, SIGBUS, SIGINT, SIGTERM]

    nonisolated(unsafe) private static let slots = {
        let slots = UnsafeMutablePointer<Slot>.allocate(capacity: slotsMax)
        for index in 0..<slotsMax { (slots + index).initialize(to: Slot()) }
        return slots
    }()

    /// Installs signal handlers that list the unfinished simulation runs on standard error.
    static func tellAtEnd() {
        // Initialise the slots now: a signal handler must not allocate.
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

    /// Writes the runs in progress; signal-safe, as it neither allocates nor locks.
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
