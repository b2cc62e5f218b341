/// Applies the ignore rules in a task's folder to the entries of one walk, in walk order.
///
/// The rules are those of `--here`, with inputs treated as tracked files: never ignored. It follows
/// no link and reads nothing outside the folder, since the task controls the folder's content. A
/// `.git` is kept whole, since a partial one is corrupt.
package final class WorkRules {
    /// The default for entries that no `.magpieignore` rule matches.
    private enum Rest {
        case whatGitKeeps, everything, nothing
    }

    private struct Level {
        var path = TreePath.root
        /// The folder in the task's writable layer; `inputs` is the same folder in the lower layer.
        var own: Descriptor?
        var inputs: Descriptor?
        var gitFiles: [IgnoreFile] = []
        var magpieFiles: [IgnoreFile] = []
        var rest = Rest.whatGitKeeps
        var roomBytes = WorkRules.sizeBytesMax
    }

    /// The first few paths that the ignore rules excluded, not counting Python bytecode.
    package private(set) var ignored: [TreePath] = []

    private var levels: [Level] = []
    private var baseline: StampReader?
    private let wholePaths: [TreePath]

    /// The maximum length of `ignored`.
    package static let ignoredCountMax = 64
    /// The total size limit of the ignore files that apply to a path; excess files are skipped.
    package static let sizeBytesMax = 256 << 10

    private static let gitName = ".gitignore"

    /// Loads the ignore rules for one walk of a task's folder.
    ///
    /// - Parameters:
    ///   - folder: The task's own files: all, or the upper folder of an overlay.
    ///   - changes: Identifies the inputs.
    ///   - wholePaths: The folders exempt from the rules.
    /// - Throws: `FileTreeError` if a folder cannot be opened.
    package init(in folder: String, changes: PackSelection, wholePaths: [TreePath])
        throws(FileTreeError)
    {
        self.wholePaths = wholePaths
        var top = Level(own: try OutputFolder.destination(folder).file)
        switch changes {
        case .changed(let path): baseline = StampReader(path: path)
        case .overlaid(let inputs, _): top.inputs = try OutputFolder.destination(inputs).file
        case .all, .matching, .below: break
        }
        enter(top)
    }

    /// Decides whether to pack the next entry.
    package func decide(_ path: TreePath, _ status: FileStatus) -> PackDecision {
        while !levels[levels.count - 1].path.contains(path) { levels.removeLast() }
        var level = levels[levels.count - 1]
        let (names, name, isFolder) = (path.names, FileName(path.name), status.kind == .folder)
        let isInput = level.inputs?.status(of: name) != nil || baseline?.stamp(of: path) != nil
        guard path != CheckpointMarks.folder else { return isInput ? .skip : omit(path, status) }
        if wholePaths.contains(where: { $0.contains(path) }) || names.contains([UInt8].git[...]) {
            return .include
        }
        let verdict = level.magpieFiles.verdict(on: names, isFolder: isFolder)
        let isGitIgnored =
            level.rest == .whatGitKeeps
            && level.gitFiles.verdict(on: names, isFolder: isFolder) == true
        let isIgnored = verdict ?? (isGitIgnored || level.rest == .nothing)
        if isIgnored, !isInput {
            let mayInclude =
                verdict == nil && level.magpieFiles.contains { $0.mayInclude(below: names) }
            guard isFolder, mayInclude || wholePaths.contains(where: path.contains) else {
                return omit(path, status)
            }
        }
        guard isFolder else { return .include }
        level.path = path
        (level.own, level.inputs) = (level.own?.enterFolder(name), level.inputs?.enterFolder(name))
        if isIgnored || verdict == false { level.rest = isIgnored ? .nothing : .everything }
        let ignoresItself = enter(level)
        return !isInput && (isIgnored || ignoresItself) ? .descend : .include
    }

    private func omit(_ path: TreePath, _ status: FileStatus) -> PackDecision {
        if status.kind != nil, !path.isBytecode,
            ignored.count < Self.ignoredCountMax
        {
            ignored.append(path)
        }
        return .skip
    }

    /// Loads a folder's ignore files; `true` if its `.gitignore` ignores itself, as in a venv.
    @discardableResult
    private func enter(_ folder: Level) -> Bool {
        var level = folder
        let names = level.path.names
        var ignoresItself = false
        if let bytes = Self.read(Self.gitName, in: &level) {
            let file = IgnoreFile(bytes, depth: names.count)
            level.gitFiles.append(file)
            ignoresItself =
                file.verdict(on: names + [ArraySlice(Self.gitName.utf8)], isFolder: false) == true
        }
        if let bytes = Self.read(IgnoreRules.ownName, in: &level),
            let lines = IgnoreFile.lines(ofText: bytes)
        {
            level.magpieFiles.append(IgnoreFile(lines: lines.map { $0[...] }, depth: names.count))
        }
        levels.append(level)
        return ignoresItself
    }

    private static func read(_ text: String, in level: inout Level) -> [UInt8]? {
        let name = FileName(text)
        for case let folder? in [level.own, level.inputs] {
            guard let status = folder.status(of: name) else { continue }
            guard status.kind == .file, status.sizeBytes <= level.roomBytes,
                let file = folder.openFile(name)
            else { return nil }
            // An overlayfs metacopy has only attributes; read the content from the input layer.
            if file.has(OverlayChanges.metacopy) { continue }
            level.roomBytes -= Int(status.sizeBytes)
            return file.read(count: Int(status.sizeBytes))
        }
        return nil
    }
}
