/// The names of some nodes in a message, which stays short however many they are.
struct NameList: CustomStringConvertible {
    private let names: [String]
    private let shownMax: Int

    init(_ names: [String], shownMax: Int = 8) {
        self.names = names
        self.shownMax = shownMax
    }

    /// "a, b", or "a, b and 7 more".
    var description: String {
        let shown = names.prefix(shownMax).joined(separator: ", ")
        return names.count > shownMax ? "\(shown) and \(names.count - shownMax) more" : shown
    }

    /// "node a", or "nodes a, b".
    var nodes: String { "\(names.count == 1 ? "node" : "nodes") \(self)" }
}
