import Glibc

/// Backs up replaced local files in `.magpie/replaced`, which is Git-ignored and never emptied.
///
/// Each download's backups go into a timestamped subfolder, under their original relative paths.
final class ReplacedFiles {
    /// Where a backup goes.
    struct Place {
        /// The folder that gets `.magpie`.
        let folder: String
        /// The file's path below the download's subfolder.
        var names: [ArraySlice<UInt8>]
    }

    /// This download's subfolders, by the real path of the folder that has their `.magpie`.
    private var folders: [String: OutputFolder] = [:]

    /// The most numeric suffixes tried to make a backup folder's or file's name unique.
    private static let numberMax = 10_000

    /// Backs up a file or link: as a hard link if possible, and unless `copies` is set.
    ///
    /// - Returns: The backup, and the path of the download's subfolder.
    /// - Throws: If it was not kept, and must therefore not be replaced.
    func keep(_ file: LocalFile, at place: Place, copies: Bool = false) throws(FileTreeError) -> (
        backup: LocalFile, folder: String
    ) {
        do throws(FileTreeError) {
            let top = try openFolder(below: place.folder)
            var parent = top
            for name in place.names.dropLast() {
                parent = try parent.enter(Self.freeName(like: Array(name), in: parent, or: .folder))
            }
            let name = try Self.freeName(
                like: Array(place.names.last ?? file.name[...]), in: parent)
            let backup = LocalFile(name, in: parent)
            if copies || !file.link(to: backup) { try file.copy(to: backup) }
            return (backup, top.localPath)
        } catch {
            throw FileTreeError(
                error.code,
                "did not replace \(FileTreeError.quoted(file.path)), because its old version could "
                    + "not be kept: \(error)")
        }
    }

    private func openFolder(below destination: String) throws(FileTreeError) -> OutputFolder {
        let real = Files.realPath(destination)
        // The user may empty `.magpie/replaced` during a long download.
        if let folder = folders[real], Files.exists(folder.localPath) { return folder }
        let all = try OutputFolder.destination(destination).enterOurs("replaced")
        var (seconds, local, text) = (time(nil), tm(), [CChar](repeating: 0, count: 32))
        localtime_r(&seconds, &local)
        let count = strftime(&text, text.count, "%Y-%m-%d_%H%M%S", &local)
        // Mode 0700, since the files may come from folders that other users cannot read.
        for name in Self.names(like: text[..<count].map { UInt8($0) }) {
            guard mkdirat(all.descriptor, FileName(name).text, 0o700) == 0 else {
                if errno == EEXIST { continue }
                break
            }
            let created = try all.enter(name)
            folders[real] = created
            return created
        }
        throw .system("create a folder in", all.localPath)
    }

    private static func names(like name: [UInt8]) -> some Sequence<[UInt8]> {
        (1...numberMax).lazy.map { $0 == 1 ? name : name + ".\($0)".utf8 }
    }

    /// The first numbered name that is free, or belongs to an entry of `kind`.
    private static func freeName(
        like name: [UInt8], in folder: OutputFolder, or kind: TreeEntryKind? = nil
    ) throws(FileTreeError) -> [UInt8] {
        for free in names(like: name)
        where [nil, kind].contains(folder.file.status(of: FileName(free))?.kind) { return free }
        throw FileTreeError(.limit, "it has \(numberMax) versions already")
    }
}
