/// Formats node names for a message, truncating a long list.
package struct NameList: CustomStringConvertible {
    private let names: [String]
    private let shownMax: Int

    /// Creates a list from names in display order.
    package init(_ names: [String], shownMax: Int = 8) {
        self.names = names
        self.shownMax = shownMax
    }

    /// The names, as "a, b" or "a, b and 7 more".
    package var description: String {
        let shown = names.prefix(shownMax).joined(separator: ", ")
        return names.count > shownMax ? "\(shown) and \(names.count - shownMax) more" : shown
    }

    /// The names with a noun: "node a" or "nodes a, b".
    package var nodes: String { "\(names.count == 1 ? "node" : "nodes") \(self)" }
}

/// A number and its noun, as in "1 task" and "2 tasks".
package func counted(_ count: Int, _ noun: String) -> String {
    "\(count) \(noun)\(count == 1 ? "" : "s")"
}
