/// Looks for the newest file that a program has made in a folder, such as the product of a build.
package struct LocalProducts {
    /// The file's absolute path, and its mtime.
    package private(set) var newest: (path: String, nanoseconds: Int64)?

    private let origins: FileOrigins
    private let isProduct: (String) -> Bool
    private var leftCount = Self.searchedCountMax
    private var writers = LocalWriters(pauseCount: 0)

    /// The most entries that are looked at.
    private static let searchedCountMax = 100_000
    /// What marks a folder of installed software.
    private static let installedMarks = ["pyvenv.cfg", "conda-meta"].map { Array($0.utf8) }

    /// Searches for files that are newer than `nanoseconds`, and whose name `isProduct` accepts.
    ///
    /// Hidden files, downloads, logs and what is still being written do not count.
    package init(
        in folder: String, after nanoseconds: Int64, _ origins: FileOrigins,
        isProduct: @escaping (String) -> Bool
    ) {
        (self.origins, self.isProduct) = (origins, isProduct)
        if let top = try? OutputFolder.destination(folder) { search(top, after: nanoseconds) }
    }

    private mutating func search(_ folder: OutputFolder, after nanoseconds: Int64) {
        let names = folder.file.names
        guard !names.contains(where: Self.installedMarks.contains) else { return }
        for name in names where name.first != .dot && leftCount > 0 {
            leftCount -= 1
            guard let status = folder.file.status(of: FileName(name)) else { continue }
            if status.kind == .folder, let inner = folder.file.openFolder(FileName(name)) {
                let path = folder.localPath(of: name)
                search(OutputFolder(file: inner, path: .root, localPath: path), after: nanoseconds)
            } else if status.kind == .file,
                status.modifiedNanoseconds > newest?.nanoseconds ?? nanoseconds,
                !FileOrigins.isLog(TreePath(unchecked: name)), !origins.wasDownloaded(status),
                isProduct(String(decoding: name, as: UTF8.self)),
                !writers.hold(LocalFile(name, in: folder))
            {
                newest = (folder.localPath(of: name), status.modifiedNanoseconds)
            }
        }
    }
}
