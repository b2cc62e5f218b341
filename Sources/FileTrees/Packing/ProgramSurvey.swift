package import Model

/// Finds the architecture for which the ELF files of an upload are built.
package enum ProgramSurvey {
    /// The architecture of the ELF files with one of `names`, or else of all; `nil` if there are
    /// none, or they differ.
    ///
    /// Only executable files, libraries and object files are opened.
    package static func architecture(in sources: [PackSource], preferring names: Set<String>)
        throws -> Architecture?
    {
        var (named, all) = (Set<Architecture>(), Set<Architecture>())
        try SelectedWalk(sources, options: PackOptions()).run { item in
            guard item.status.kind == .file else { return }
            let name = String(
                decoding: item.path.bytes.split(separator: .slash).last ?? [], as: UTF8.self)
            guard
                item.status.mode & 0o111 != 0
                    || name.split(separator: ".").dropFirst().contains(where: {
                        $0 == "so" || $0 == "o"
                    }),
                let head = item.folder.openFile(item.name, follows: item.follows)?
                    .read(limit: Architecture.elfHeadSizeBytes),
                let found = Architecture(elfHead: head)
            else { return }
            all.insert(found)
            if names.contains(name) { named.insert(found) }
        }
        return [named, all].first { $0.count == 1 }?.first
    }
}
