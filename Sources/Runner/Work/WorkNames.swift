import FileTrees

/// The paths under which a container shows the folders of its `/work`.
struct WorkNames: Sendable {
    /// Each mount point, and the folder in `/work` that it shows; an earlier one wins.
    private var mounts: [(point: String, folder: String)]

    /// Makes a mapping with a single mount: all of `/work` at `top`.
    init(top: String) { mounts = [(top, "")] }

    /// Decodes a list of alternating mount points and folders.
    init(fields: [String]) {
        mounts = stride(from: 0, to: fields.count - 1, by: 2).map { (fields[$0], fields[$0 + 1]) }
    }

    var fields: [String] { mounts.flatMap { [$0.point, $0.folder] } }

    /// The mount points that show the whole `/work` folder.
    var tops: [String] { mounts.filter(\.folder.isEmpty).map(\.point) }

    mutating func add(_ point: String, for folder: String) { mounts.append((point, folder)) }

    /// The path in `/work` of an absolute path in the container; `nil` if it lies elsewhere.
    func path(of name: some Collection<UInt8>) -> TreePath? {
        guard let (point, folder) = mounts.first(where: { name.starts(with: "\($0.point)/".utf8) })
        else { return nil }
        let rest = name.dropFirst(point.utf8.count + 1)
        return TreePath(valid: folder.isEmpty ? Array(rest) : Array("\(folder)/".utf8) + rest)
    }
}
