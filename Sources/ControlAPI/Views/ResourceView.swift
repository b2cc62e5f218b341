/// How much of one countable resource a node has, as the API shows it.
package struct ResourceView: Codable, Hashable, Sendable {
    /// What its tasks reserve; more than `total` if the node was restarted with less.
    package var used: UInt32
    /// What it offers.
    package var total: UInt32

    /// Makes a view.
    package init(used: UInt32, total: UInt32) {
        self.used = used
        self.total = total
    }
}
