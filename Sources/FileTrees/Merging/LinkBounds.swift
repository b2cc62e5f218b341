/// Lets a merge follow a local symlink only if it stays inside the destination, or if the user
/// requested it.
///
/// Other links may come from a clone or an archive, and lead to any of the user's files. A link
/// into a `.git` counts as leaving the destination, since hooks and config there run programs.
struct LinkBounds {
    private typealias Names = [ArraySlice<UInt8>]

    /// The real paths that symlinks may lead into: the destination, and the targets of links that
    /// the user requested explicitly.
    private var places: [(path: TreePath, names: Names)]
    private let isNamed: (String) -> Bool

    init(of destination: OutputFolder, isNamed: @escaping (String) -> Bool) {
        places = Self.names(of: destination.file).map { [(TreePath.root, $0)] } ?? []
        self.isNamed = isNamed
    }

    /// Whether the entry at `path` may be written through the local link at that path.
    mutating func admits(
        _ path: TreePath, at end: LocalLink.End, ofLink name: [UInt8], in parent: OutputFolder
    ) -> Bool {
        places.removeAll { !$0.path.contains(path) }
        guard let target = Self.names(of: end), let folder = Self.names(of: parent.file) else {
            return false
        }
        let stays = places.contains {
            target.starts(with: $0.names)
                && !target.dropFirst($0.names.count).contains(LocalOnlyFolder.gitName[...])
        }
        if stays { return true }
        let link = (folder + [name[...]]).flatMap { [UInt8.slash] + $0 }
        guard isNamed(String(decoding: link, as: UTF8.self)) else { return false }
        places.append((path, target))
        return true
    }

    private static func names(of end: LocalLink.End) -> Names? {
        guard end.status?.kind == .folder else {
            return names(of: end.folder.file).map { $0 + [end.name[...]] }
        }
        // Open the folder to get its real path, since `end.name` may be `..`.
        return end.folder.file.enterFolder(FileName(end.name)).flatMap { names(of: $0) }
    }

    private static func names(of folder: Descriptor) -> Names? {
        Descriptor.workingDirectory.linkTarget(of: FileName("/proc/self/fd/\(folder.number)"))?
            .split(separator: .slash)
    }
}
