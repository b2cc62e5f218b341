package import CRDT
import Model

/// Names this node's changes and submissions.
struct DotIssuer: Sendable {
    /// Under which name this life draws dots, and counts births.
    private(set) var origin: UInt64
    private var lastSequence: UInt64 = 0
    private var lastBirth: UInt64 = 0

    init(origin: UInt64) { self.origin = origin }

    mutating func drawDot() -> Dot {
        lastSequence += 1
        return Dot(origin: origin, sequence: lastSequence)
    }

    mutating func drawBirth() -> BirthDot {
        lastBirth += 1
        return BirthDot(origin: BootID(origin), sequence: lastBirth)
    }

    /// Draws a new origin when somebody has dots or births of this one that were never issued.
    ///
    /// A clone of this process draws them too, or a peer made them up. What is issued from now on
    /// is neither the clone's nor already said to be known or collected.
    mutating func heed(_ sequence: UInt64, of origin: UInt64, isBirth: Bool, _ io: inout TableIO) {
        guard origin == self.origin, sequence > (isBirth ? lastBirth : lastSequence) else { return }
        guard !io.configuration.mutation.isOn(.reusesOrigin) else { return }
        // A clone has the same generator: the time at which it notices is its own.
        self.origin = io.random.next() ^ Fingerprint.mix(UInt64(bitPattern: io.now.nanoseconds))
        lastSequence = 0
        lastBirth = 0
        io.emit(.duplicateSuspected)
    }
}

extension BirthDot {
    /// The birth as a plain dot, for sets of them.
    package var dot: Dot { Dot(origin: origin.value, sequence: sequence) }
}
