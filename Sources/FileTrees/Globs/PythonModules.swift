/// Finds the files that Python can import: in regular packages, or directly on its path.
///
/// Builds leave such files (`_version.py`, extensions) beside the sources, ignored by Git.
struct PythonModules {
    /// The real paths of the folders on Python's import path.
    private let folders: [[UInt8]]

    /// Uses these folders as Python's import path; `nil` if there are none.
    init?(onPath folders: [String]) {
        guard !folders.isEmpty else { return nil }
        self.folders = folders.map { Array($0.utf8) }
    }

    /// Whether a file is a module or module metadata; `folder` is a real path.
    func has(_ name: ArraySlice<UInt8>, in folder: [UInt8]) -> Bool {
        let text = String(decoding: name, as: UTF8.self)
        // Include libraries such as `libm.so.6`, which an extension may need.
        let isModule = text.hasSuffix(".py") || text.hasSuffix(".so") || text.contains(".so.")
        return isModule ? isSearched(folder) : isMetadata(folder) || isCatalog(text, in: folder)
    }

    /// Whether a subfolder may contain importable files.
    func mayHave(below name: ArraySlice<UInt8>, in folder: [UInt8]) -> Bool {
        let path = folder + [.slash] + name
        return folders.contains { $0 == path || $0.starts(with: path + [.slash]) }
            || isMetadata(path) || isSearched(path) && isSearched(folder)
    }

    private func isSearched(_ folder: [UInt8]) -> Bool {
        folders.contains(folder)
            || Descriptor.workingDirectory.status(of: FileName(folder + "/__init__.py".utf8)) != nil
    }

    /// Whether a file is a package's compiled translation, as in `locale/de/LC_MESSAGES`.
    private func isCatalog(_ name: String, in folder: [UInt8]) -> Bool {
        let names = folder.split(separator: .slash)
        return name.hasSuffix(".mo") && names.last?.elementsEqual("LC_MESSAGES".utf8) == true
            && isSearched(names.dropLast(3).flatMap { [.slash] + $0 })
    }

    /// Whether a folder is an `.egg-info` (version and entry points, from `setup.py develop`).
    private func isMetadata(_ folder: [UInt8]) -> Bool {
        folder.reversed().starts(with: ".egg-info".utf8.reversed())
            && folder.lastIndex(of: .slash).map { folders.contains(Array(folder[..<$0])) } == true
    }
}
