extension PackOptions {
    /// Widens the selection of files in `folder`, so that no database is packed without its
    /// journals.
    ///
    /// If only changed files are selected, a database is also packed when its selected journal
    /// contains data. This method overwrites `filter`.
    package mutating func completeDatabases(in folder: String) throws {
        let takesDatabases: Bool
        switch selection {
        case .all: return
        case .changed, .overlaid: takesDatabases = true
        case .matching, .below: takesDatabases = false
        }
        var (selected, wanted): (Set<UInt64>, Set<UInt64>) = ([], [])
        try SelectedWalk([PackSource(path: folder)], options: self).run { item in
            selected.insert(item.path.stableHash)
            guard item.status.kind == .file else { return }
            var others = item.path.journals
            if takesDatabases, item.path.holdsRows(sizeBytes: item.status.sizeBytes),
                let database = item.path.database
            {
                others = [database] + database.journals
            }
            for other in others where item.folder.status(of: FileName(other.name))?.kind == .file {
                wanted.insert(other.stableHash)
            }
        }
        guard !wanted.isSubset(of: selected) else { return }
        selection = .all
        filter = { [all = selected.union(wanted)] path, _ in
            all.contains(path.stableHash) ? .include : .skip
        }
    }
}
