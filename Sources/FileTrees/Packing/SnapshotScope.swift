/// Which files a snapshot of a running task takes, and its text in a request between nodes.
package struct SnapshotScope: Equatable, Sendable {
    /// The file or folder; `nil` for all outputs so far.
    package let path: TreePath?
    /// Whether the snapshot is a round of `--follow`, which takes only outputs, even below `path`.
    package let isFollowed: Bool

    /// Begins the text of a followed snapshot; no path in `/work` begins so.
    private static let mark = "//follow/"

    /// Describes a snapshot.
    package init(path: TreePath?, isFollowed: Bool = false) {
        (self.path, self.isFollowed) = (path, isFollowed)
    }

    /// Reads `text`.
    package init(_ text: String?) throws(FileTreeError) {
        isFollowed = text?.utf8.starts(with: Self.mark.utf8) == true
        let rest = text?.utf8.dropFirst(isFollowed ? Self.mark.utf8.count : 0)
        guard let rest else {
            path = nil
            return
        }
        path = try TreePath(String(decoding: rest, as: UTF8.self))
    }

    /// The form that nodes send; only release 0.6.0 and later read that of a followed snapshot.
    package var text: String? { isFollowed ? "\(Self.mark)\(path ?? .root)" : path?.description }
}

extension PackOptions {
    /// Narrows the filter to what lies at or below a path, and matches the patterns if there are any.
    package mutating func narrow(to path: TreePath, matching globs: DownloadGlobs?) {
        filter = { [other = filter] entry, status in
            let main = entry.database ?? entry
            guard path.contains(entry) || entry.contains(path) || path == main else { return .skip }
            let isFolder = status.kind == .folder
            let match = [entry, main].compactMap { globs?.decision(on: $0, isFolder: isFolder) }
                .min()
            return max(match ?? .include, other?(entry, status) ?? .include)
        }
    }
}
