/// Statistics of the cache of unpacked trees.
package struct UnpackedUsage: Sendable {
    /// The disk space that the trees take.
    package var sizeBytes: UInt64 = 0
    /// The disk limit for unpacked trees that no task uses.
    package var budgetBytes: UInt64
    /// The number of unpacked trees.
    package var count = 0
    /// How often a task found its tree already unpacked.
    package var hitCount: UInt64 = 0
    /// How many trees were unpacked.
    package var missCount: UInt64 = 0
    /// How many trees were evicted.
    package var evictionCount: UInt64 = 0

    /// Describes an empty cache.
    package init(budgetBytes: UInt64) { self.budgetBytes = budgetBytes }
}
