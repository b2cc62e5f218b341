import Foundation

extension NodeView {
    /// Orders nodes by name, with numbers by value: node2 comes before node10.
    package func precedes(_ other: NodeView) -> Bool {
        let order = name.compare(other.name, options: .numeric)
        return order == .orderedSame
            ? (name, id) < (other.name, other.id) : order == .orderedAscending
    }
}
