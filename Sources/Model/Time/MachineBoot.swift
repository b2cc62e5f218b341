/// A mark of one start of the machine: its clock counts from there.
///
/// An `Instant` on disk means something as long as the machine runs as it did when that was written. The
/// mark stands beside it, in one row: written apart, either could be there without the other.
package struct MachineBoot: Hashable, Sendable {
    /// A hash of the kernel's name for it; zero when that is not known.
    package var value: UInt64

    /// Makes a mark from a hash.
    package init(_ value: UInt64) {
        self.value = value
    }

    /// Nobody has said which.
    package static let unknown = MachineBoot(0)

    /// Whether the machine has run on since the other mark was written.
    package func isStill(_ written: MachineBoot) -> Bool { self != .unknown && written == self }
}
