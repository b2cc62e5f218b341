import Console
import FileTrees
import Model

/// Finds the run folders of known tools that another member of a sweep has made too.
///
/// On a shared disk each member would have counted on to a name of its own.
struct RunFolders {
    private let rules = KnownTools.runFolders.compactMap { rule in
        (try? Regex("(^|/)(\(rule.pattern))$")).map { (pattern: $0, marker: rule.marker) }
    }

    /// The run folders of a tree that are at or below `subpath`, and whose name another member has.
    ///
    /// The first member to bring a folder keeps its name, in later downloads to that place too.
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
        return found.filter { !origins.claim("\(place()) \(subpath) \($0)", as: member) }
    }
}
