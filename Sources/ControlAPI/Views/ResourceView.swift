/// How much of one countable resource a node has, as the API shows it.
package struct ResourceView: Codable, Hashable, Sendable {
    /// The amount reserved; exceeds `total` if the node restarted with less.
    package var used: UInt32
    /// The node's capacity.
    package var total: UInt32
    /// For GPUs, the bytes of the largest one that takes parts; absent if none does.
    package var memory: UInt64?

    package init(used: UInt32, total: UInt32) {
        self.used = used
        self.total = total
    }
}
