import FileTrees

/// The container paths at which `/work` and its subfolders are mounted.
struct WorkNames: Sendable {
    /// Each mount point and the folder of `/work` mounted there; the first match wins.
    private var mounts: [(point: String, folder: String)]

    /// Makes a mapping with a single mount: all of `/work` at `top`.
    init(top: String) { mounts = [(top, "")] }

    /// Decodes a list of alternating mount points and folders.
    init(fields: [String]) {
        mounts = stride(from: 0, to: fields.count - 1, by: 2).map { (fields[$0], fields[$0 + 1]) }
    }

    var fields: [String] { mounts.flatMap { [$0.point, $0.folder] } }

    /// The container paths at which the whole `/work` folder is mounted.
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
