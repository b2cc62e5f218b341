/// The label by which a node announces a `--software-dir`.
package enum SoftwareLabel {
    /// The label's text before the folder's path.
    package static let prefix = "software-dir="

    /// Extracts from a node's labels the software folders that it mounts into tasks without an
    /// image.
    package static func paths(in labels: [String]) -> [String] {
        labels.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }
}
