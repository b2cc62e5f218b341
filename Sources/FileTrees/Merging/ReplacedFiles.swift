import Glibc

/// Backs up replaced local files in `.magpie/replaced`, which is Git-ignored and never emptied.
///
/// Each download's backups go into a timestamped subfolder, under their original relative paths.
package final class ReplacedFiles {
    private var folder: OutputFolder?
    /// Set if the backups go into a subfolder of another `ReplacedFiles`: that object, its
    /// destination, and the subfolder's path components.
    private var outer: (files: ReplacedFiles, destination: String, names: [String])?

    /// The most numeric suffixes tried to make a backup folder's or file's name unique.
    private static let numberMax = 10_000

    /// Prepares for backups; their folder is created on first use.
    package init() {}

    /// Creates a backup store for replaced files that lie outside `destination`.
    ///
    /// It shares the backup folder of the store `files`, and writes to the subfolder whose path
    /// components are `names`.
    package init(_ names: [String], among files: ReplacedFiles, in destination: String) {
        outer = (files, destination, names)
    }

    /// Backs up a file or link: as a hard link if possible, otherwise as a copy.
    ///
    /// - Parameters:
    ///   - name: The file or link.
    ///   - parent: Its folder.
    ///   - names: Its path below the download's folder.
    ///   - destination: The folder that gets `.magpie`.
    /// - Returns: The path of the download's folder.
    /// - Throws: If it was not kept, and must therefore not be replaced.
    func keep(
        _ name: [UInt8], in parent: OutputFolder, as names: [ArraySlice<UInt8>],
        below destination: String
    ) throws(FileTreeError) -> String {
        try store(name, in: parent, as: names, below: destination).folder
    }

    /// Backs up a file or link, and returns the backup's location; `copies` forbids a hard link.
    func store(
        _ name: [UInt8], in parent: OutputFolder, as names: [ArraySlice<UInt8>],
        below destination: String, copies: Bool = false
    ) throws(FileTreeError) -> (path: [UInt8], folder: String) {
        do throws(FileTreeError) {
            let top = try (outer?.files ?? self).openFolder(
                below: outer?.destination ?? destination)
            var place = top
            for name in outer?.names ?? [] { place = try Self.enter(Array(name.utf8), in: place) }
            for name in names.dropLast() { place = try Self.enter(Array(name), in: place) }
            let keptName = try Self.freeName(like: Array(names.last ?? name[...]), in: place)
            let (source, target) = (FileName(name), FileName(keptName))
            if copies
                || linkat(parent.descriptor, source.text, place.descriptor, target.text, 0) != 0
            {
                try Self.copy(name, in: parent, to: target, in: place)
            }
            return (Array("\(place.localPath)/".utf8) + keptName, top.localPath)
        } catch {
            throw FileTreeError(
                error.code,
                "did not replace \(FileTreeError.quoted(parent.localPath(of: name))), because its "
                    + "old version could not be kept: \(error)")
        }
    }

    /// Backs up and removes a file or link, and returns the backup folder.
    ///
    /// If the file no longer matches `status`, it stays in place and the result is `nil`.
    func move(
        _ name: [UInt8], being status: FileStatus, in parent: OutputFolder,
        as names: [ArraySlice<UInt8>], below destination: String
    ) throws(FileTreeError) -> String? {
        let place = try keep(name, in: parent, as: names, below: destination)
        // Ignore the ctime, which the backup's hard link changes.
        var present = parent.file.status(of: FileName(name))
        present?.changedNanoseconds = status.changedNanoseconds
        guard present == status else { return nil }
        guard unlinkat(parent.descriptor, FileName(name).text, 0) == 0 else {
            throw .system("remove", parent.localPath(of: name))
        }
        return place
    }

    private func openFolder(below destination: String) throws(FileTreeError) -> OutputFolder {
        if let folder { return folder }
        var all = try OutputFolder.destination(destination)
        for name in [".magpie", "replaced"] {
            all = try Self.enter(Array(name.utf8), in: all, mode: 0o777)
        }
        _ = all.file.createFile(FileName(".gitignore"), mode: 0o666)?.write([0x2A, .newline])
        var (seconds, local, text) = (time(nil), tm(), [CChar](repeating: 0, count: 32))
        localtime_r(&seconds, &local)
        let count = strftime(&text, text.count, "%Y-%m-%d_%H%M%S", &local)
        // Mode 0700, since the files may come from folders that other users cannot read.
        for name in Self.names(like: text[..<count].map { UInt8($0) }) {
            guard mkdirat(all.descriptor, FileName(name).text, 0o700) == 0 else {
                if errno == EEXIST { continue }
                break
            }
            let created = try Self.enter(name, in: all)
            folder = created
            return created
        }
        throw .system("create a folder in", all.localPath)
    }

    /// Opens a folder, which is created if it is missing; follows no link.
    private static func enter(
        _ name: [UInt8], in parent: OutputFolder, mode: mode_t = 0o700
    ) throws(FileTreeError) -> OutputFolder {
        guard mkdirat(parent.descriptor, FileName(name).text, mode) == 0 || errno == EEXIST,
            let file = parent.file.openFolder(FileName(name))
        else { throw .system("create", parent.localPath(of: name)) }
        return OutputFolder(file: file, path: .root, localPath: parent.localPath(of: name))
    }

    private static func names(like name: [UInt8]) -> some Sequence<[UInt8]> {
        (1...numberMax).lazy.map { $0 == 1 ? name : name + ".\($0)".utf8 }
    }

    private static func freeName(
        like name: [UInt8], in folder: OutputFolder
    ) throws(FileTreeError) -> [UInt8] {
        for free in names(like: name) where folder.file.status(of: FileName(free)) == nil {
            return free
        }
        throw FileTreeError(.limit, "it has \(numberMax) versions already")
    }

    private static func copy(
        _ name: [UInt8], in parent: OutputFolder, to keptName: FileName, in place: OutputFolder
    ) throws(FileTreeError) {
        func unreadable() -> FileTreeError { .system("read", parent.localPath(of: name)) }
        let source = FileName(name)
        guard let status = parent.file.status(of: source), let kind = status.kind else {
            throw unreadable()
        }
        let entry = TreeEntry(
            path: TreePath(unchecked: name), kind: kind, mode: status.mode,
            modifiedNanoseconds: status.modifiedNanoseconds,
            linkTarget: parent.file.linkTarget(of: source) ?? [])
        let copy = try NewEntry(entry, in: place, named: keptName)
        if kind != .link {
            guard let file = parent.file.openFile(source) else { throw unreadable() }
            while true {
                guard let bytes = file.read(count: 1 << 20) else { throw unreadable() }
                if bytes.isEmpty { break }
                try copy.write(bytes[...])
            }
        }
        try copy.synchronize()
        try copy.complete()
        copy.keep()
    }
}
