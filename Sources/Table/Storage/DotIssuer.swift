package import CRDT
import Model

/// Issues the dots for this node's changes and submissions.
struct DotIssuer: Sendable {
    /// The boot ID in the dots that this process issues.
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

    /// Switches to a new origin (boot ID) if a peer has a dot of ours that was never issued here.
    ///
    /// Such a dot is forged, or comes from a duplicate of this process. With a new origin, this
    /// node's next dots can't be mistaken for ones that peers have seen or collected.
    mutating func heed(_ sequence: UInt64, of origin: UInt64, isBirth: Bool, _ io: inout TableIO) {
        guard origin == self.origin, sequence > (isBirth ? lastBirth : lastSequence) else { return }
        guard !io.configuration.mutation.isOn(.reusesOrigin) else { return }
        // Mix in the time, because a duplicate process has the same random generator.
        self.origin = io.random.next() ^ Fingerprint.mix(UInt64(bitPattern: io.now.nanoseconds))
        lastSequence = 0
        lastBirth = 0
        io.emit(.duplicateSuspected)
    }
}

extension BirthDot {
    /// The birth dot as a plain `Dot`, for use in a `DotSet`.
    package var dot: Dot { Dot(origin: origin.value, sequence: sequence) }
}
