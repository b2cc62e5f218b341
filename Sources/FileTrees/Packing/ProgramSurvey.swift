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

    private var hasArchive = false
    private var named: [[Architecture: TreePath]]
    private var all: [Architecture: [TreePath]] = [:]

    /// A file that the first matching set of names has found; `nil` if its finds differ.
    package var namedProgram: Program? { named.first { !$0.isEmpty }.flatMap(Self.only) }
    /// One of the files; `nil` unless all have one architecture.
    package var typicalProgram: Program? { Self.only(all.compactMapValues(\.last)) }

    /// Opens the named and executable files, libraries and object files in `sources`.
    ///
    /// `names` are sets of file names, the likeliest to be run first.
    package init(of sources: [PackSource], names: [Set<String>]) throws {
        named = names.map { _ in [:] }
        try SelectedWalk(sources, options: PackOptions()).run { item in
            guard item.status.kind == .file else { return }
            let name = String(decoding: item.path.name, as: UTF8.self)
            let open = { item.folder.openFile(item.name, follows: item.follows) }
            hasArchive = hasArchive || PackedPrograms.mayBe(in: name, open: open)
            let rank = names.firstIndex { $0.contains(name) }
            // A script may run `chmod +x` on a file that it names.
            let found = Architecture(
                ofFile: item.path.name, mode: rank == nil ? item.status.mode : 0o111,
                open: open)
            guard let found else { return }
            all[found, default: []].append(item.path)
            if let rank { named[rank][found] = item.path }
        }
    }

    /// Whether files that serve on `own` are known to serve on `target` too.
    package func isPortable(from own: Architecture, to target: Architecture) -> Bool {
        !hasArchive && misfits(for: own, on: target).isEmpty
    }

    /// The files for `architecture`; a named one stands for all.
    package func files(for architecture: Architecture) -> [TreePath] {
        named.first { !$0.isEmpty }?[architecture].map { [$0] } ?? all[architecture] ?? []
    }

    /// The files for `built` that a task on `target` may try to use.
    ///
    /// A file with a namesake for `target` is left out, as in a build folder for each architecture.
    package func misfits(for built: Architecture, on target: Architecture) -> [TreePath] {
        if let first = named.first(where: { !$0.isEmpty }) {
            return first[target] == nil ? files(for: built) : []
        }
        let namesakes = Set((all[target] ?? []).map(\.name))
        return files(for: built).filter { !namesakes.contains($0.name) }
    }

    private static func only(_ files: [Architecture: TreePath]) -> Program? {
        files.count == 1 ? files.first.map { Program(path: $1, architecture: $0) } : nil
    }
}
