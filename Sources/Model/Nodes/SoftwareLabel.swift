/// The label by which a node announces a `--software-dir`.
package enum SoftwareLabel {
    /// The label's text before the folder's path.
    package static let prefix = "software-dir="

    /// The folders that a node with these labels mounts in tasks without an image.
    package static func paths(in labels: [String]) -> [String] {
        labels.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }
}
