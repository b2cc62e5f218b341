import Console
import FileTrees
import Model

/// Finds known tools' per-run output folders whose names collide between array members.
///
/// On a shared disk, the tool would have given each member's folder a different number.
struct RunFolders {
    private let rules = KnownTools.runFolders.compactMap { rule in
        (try? Regex("(^|/)(\(rule.pattern))$")).map { (pattern: $0, marker: rule.marker) }
    }

    /// The per-run folders at or below `subpath` whose names another array member already uses.
    ///
    /// The member downloaded first keeps the name, also in later downloads to the same destination.
    func taken(
        in manifest: TreeManifest, _ source: some BlobSource, below subpath: TreePath,
        by member: String,
        of place: @autoclosure () -> String, _ origins: FileOrigins
    ) throws -> [TreePath] {
        var found: [TreePath] = []
        try manifest.forEachEntry(from: source) { entry in
            guard found.last?.contains(entry.path) != true else { return }
            let isFolder = entry.kind == .folder
            let (folder, name) = (isFolder ? entry.path : entry.path.parent, entry.path.name)
            let isRun = rules.contains { pattern, marker in
                (marker.map { name.elementsEqual($0.utf8) && !isFolder } ?? isFolder)
                    && folder.description.contains(pattern)
            }
            if isRun, subpath.contains(folder) { found.append(folder) }
        }
        // Claim the local path, which a copy of one subfolder shares with a copy of all results.
        let depth = subpath.isRoot ? 0 : "\(subpath)".split(separator: "/").count - 1
        return found.filter { folder in
            let path = "\(folder)".split(separator: "/").dropFirst(depth).joined(separator: "/")
            return !origins.claim("\(place())/\(path)", as: member)
        }
    }
}
