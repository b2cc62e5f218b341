import Glibc

/// What one download has changed, as `client undo --list` shows it.
package struct JournalSummary {
    /// The absolute paths of the files and links; the largest old version comes first.
    package let paths: [String]
    /// How many old versions are gone.
    package let lostCount: Int
    /// Whether its task has sent files that are not final yet.
    package let isOpen: Bool
    /// The `.magpie/replaced` folders that have some of the old versions.
    package let backupFolders: Set<String>

    private static let backupNames = [".magpie", "replaced"].map { ArraySlice($0.utf8) }

    package init(of file: JournalFile) {
        let all = file.entries.values
        let entries = all.filter { $0.isOfFile && !$0.isTakenBack }.sorted { $0.path < $1.path }
        let replaced = entries.filter { $0.before != nil && $0.changesContent }
            .sorted { $0.before?.sizeBytes ?? 0 > $1.before?.sizeBytes ?? 0 }
        paths = (replaced + entries.filter { $0.before == nil }).map { "/\($0.path)" }
        isOpen = all.contains { $0.round != nil }
        let places = replaced.filter { $0.before?.kind != .folder }.map { $0.oldFile?.path }
        lostCount = places.count { $0 == nil }
        backupFolders = Set(
            places.compactMap { path in
                let names = TreePath(real: path ?? "/").names
                return names.firstRange(of: Self.backupNames).map {
                    "/\(names[..<$0.upperBound].reduce(TreePath.root) { $0.appending($1) })"
                }
            })
    }
}

extension JournalFile {
    /// Whether the download has changed this machine's files; machines that share a home may each
    /// have a folder of their own at one path.
    package func concerns(_ machine: String, as header: JournalHeader) -> Bool {
        // The machine that serves the home may have its own folders on the same disk.
        let isInSharedHome =
            TreePath(real: header.home).contains(TreePath(real: header.root))
            && Files.target(header.root)?.st_dev == Files.target(path)?.st_dev
        return header.machine.isEmpty || header.machine == machine || isInSharedHome
            || entries.values.contains {
                $0.after?.kind != .folder
                    && LocalFile(real: $0.path)?.status?.isSameFile(as: $0.after) == true
            }
    }
}
