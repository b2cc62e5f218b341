/// Identifies one boot of the machine, from which its monotonic clock counts.
///
/// A stored `Instant` is valid only until a reboot. Store this value in the same row as the
/// instant, so that neither can be on disk without the other.
package struct MachineBoot: Hashable, Sendable {
    /// A hash of the kernel's boot ID; zero if unknown.
    package var value: UInt64

    /// Wraps a hash.
    package init(_ value: UInt64) {
        self.value = value
    }

    /// An unknown boot.
    package static let unknown = MachineBoot(0)

    /// Whether the machine has not rebooted since `written` was stored.
    package func isStill(_ written: MachineBoot) -> Bool { self != .unknown && written == self }
}
