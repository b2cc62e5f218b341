package import Model

/// The architectures for which the ELF files of an upload are built.
package struct ProgramSurvey: Sendable {
    /// An ELF file.
    package struct Program: Sendable {
        /// The file's path in the upload.
        package let path: TreePath
        /// The architecture that runs it.
        package let architecture: Architecture
    }

    private var named: [[Architecture: TreePath]]
    private var all: [Architecture: TreePath] = [:]

    /// A file that the first matching set of names has found; `nil` if its finds differ.
    package var namedProgram: Program? { named.first { !$0.isEmpty }.flatMap(Self.only) }
    /// One of the files; `nil` unless all have one architecture.
    package var typicalProgram: Program? { Self.only(all) }

    /// Opens the executable files, libraries and object files in `sources`.
    ///
    /// `names` are sets of file names, the likeliest to be run first.
    package init(of sources: [PackSource], names: [Set<String>]) throws {
        named = names.map { _ in [:] }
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
            all[found] = item.path
            if let rank = names.firstIndex(where: { $0.contains(name) }) {
                named[rank][found] = item.path
            }
        }
    }

    private static func only(_ files: [Architecture: TreePath]) -> Program? {
        files.count == 1 ? files.first.map { Program(path: $1, architecture: $0) } : nil
    }
}
