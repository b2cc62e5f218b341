/// A folder at the same path on several nodes, set up as an allowed volume plus a node label.
///
/// Without the label, the volume could be a different local folder on each node.
package enum SharedFolder {
    private static let key = "shared-dir"

    /// The label of the nodes that share a folder.
    package static func label(for path: String) -> String { "\(key)=\(path)" }

    /// The shared folders named in `labels`.
    package static func paths(in labels: [String]) -> [String] {
        labels.compactMap(\.keyAndValue).filter { $0.key == key }.map(\.value)
    }

    /// An absolute path without `.` and extra slashes.
    package static func normalized(_ path: String) -> String {
        "/"
            + path.fields(separatedBy: "/").filter { !["", "."].contains($0) }.joined(
                separator: "/")
    }
}
