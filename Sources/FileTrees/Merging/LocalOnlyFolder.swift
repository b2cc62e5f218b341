/// A kind of folder that works only on the machine that made it, so downloads must not alter it.
package enum LocalOnlyFolder: Hashable, Sendable {
    /// A Python virtual environment.
    case virtualEnvironment
    /// A conda environment.
    case condaEnvironment
    /// The build folder of CMake or Meson.
    case build
    /// The `.git` of a submodule or of a repository inside the project.
    case repository
    /// `__pycache__`, or a folder with a `CACHEDIR.TAG`.
    case cache

    static let gitName = Array(".git".utf8)
    static let bytecodeName = Array("__pycache__".utf8)

    /// The files that identify each kind; order matters, as uv's venvs also have `CACHEDIR.TAG`.
    private static let markers: [(path: String, kind: LocalOnlyFolder)] = [
        ("pyvenv.cfg", .virtualEnvironment), ("conda-meta/history", .condaEnvironment),
        ("conda-meta", .condaEnvironment), ("CMakeCache.txt", .build),
        ("meson-private/coredata.dat", .build), ("CACHEDIR.TAG", .cache),
    ]

    /// Whether the entry could collide with a local-only folder: it is a folder or is named `.git`.
    static func mayBe(_ entry: TreeEntry) -> Bool {
        entry.kind == .folder || entry.path.name == gitName
    }

    /// Classifies a local folder; `nil` if it is an ordinary one, or was sent or downloaded.
    init?(at path: [UInt8], origins: FileOrigins) {
        let name = Array(path[TreePath(unchecked: path).nameStart...])
        guard let folder = Descriptor.workingDirectory.openFolder(FileName(path), follows: true)
        else {
            guard name == Self.gitName,
                let file = Descriptor.workingDirectory.status(of: FileName(path)),
                !origins.wasDownloaded(file)
            else { return nil }
            self = .repository
            return
        }
        switch name {
        case Self.gitName:
            guard Self.hasFile(in: folder, otherThan: { origins.wasDownloaded($0) }) else {
                return nil
            }
            self = .repository
        case Self.bytecodeName:
            guard Self.hasFile(in: folder, otherThan: origins.isKnown) else { return nil }
            self = .cache
        default:
            guard let marker = Self.marker(in: folder), !origins.isKnown(marker.status) else {
                return nil
            }
            self = marker.kind
        }
    }

    /// Looks in `folder` for a file that identifies it as a `LocalOnlyFolder`, such as a virtual
    /// environment; returns the first match's status and the kind of folder.
    static func marker(in folder: Descriptor) -> (status: FileStatus, kind: LocalOnlyFolder)? {
        markers.lazy.compactMap { marker in
            folder.status(of: FileName(marker.path)).map { ($0, marker.kind) }
        }.first
    }

    private static func hasFile(in folder: Descriptor, otherThan isOurs: (FileStatus) -> Bool)
        -> Bool
    {
        guard var listing = FolderListing(folder, countMax: Int(TreeLimits.entryCountMax)) else {
            return true
        }
        while let name = listing.next() {
            guard let status = folder.status(of: FileName(name)) else { continue }
            if status.kind != .folder, !isOurs(status) { return true }
        }
        return false
    }
}

extension TreePath {
    /// Whether this path is, or lies in, a `__pycache__`.
    package var isBytecode: Bool {
        bytes.contains(UInt8(ascii: "_")) && names.contains(LocalOnlyFolder.bytecodeName[...])
    }
}
