/// A constraint on a node's name instead of its labels: `@node=a,b` or `@node!=a,b`.
package struct NodeConstraint: Hashable, Sendable, CustomStringConvertible {
    /// The listed node names.
    package let names: [String]
    /// Whether the task must avoid the listed nodes.
    package let excludes: Bool

    /// Allows only these nodes, or with `excludes` only the others.
    package init(names: [String], excludes: Bool) {
        (self.names, self.excludes) = (names, excludes)
    }

    /// Parses one of a task's constraints; `nil` if it is a label constraint.
    package init?(_ constraint: String) {
        let excludes = constraint.utf8.starts(with: Self.prefix(excludes: true).utf8)
        let prefix = Self.prefix(excludes: excludes).utf8
        guard constraint.utf8.starts(with: prefix) else { return nil }
        let names = constraint.utf8.dropFirst(prefix.count).split(separator: UInt8(ascii: ","))
        self.init(names: names.map { String(decoding: $0, as: UTF8.self) }, excludes: excludes)
    }

    /// The constraint as a task stores it.
    package var description: String {
        Self.prefix(excludes: excludes) + names.joined(separator: ",")
    }

    /// Whether the node with this name may run the task.
    package func admits(_ name: String) -> Bool { names.contains(name) != excludes }

    private static func prefix(excludes: Bool) -> String { excludes ? "@node!=" : "@node=" }
}
