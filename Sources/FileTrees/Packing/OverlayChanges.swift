import CShims
import Glibc

/// Detects what a task changed in an overlay, during a walk of the merged files.
///
/// The upper layer shows where to look, so the inputs need not be walked. But it is not an exact
/// list of changes: it also holds files that were only opened for writing, and a renamed folder is
/// empty there.
final class OverlayChanges {
    private struct Level {
        let path: TreePath
        let inputs: Descriptor?
        let upper: Descriptor?
        /// Whether the overlay's upper layer has this folder, and neither it nor an ancestor was
        /// renamed.
        ///
        /// If so, every entry that the upper folder lacks is an unchanged input.
        let isInPlace: Bool
    }

    private var levels: [Level]

    static let redirect = "trusted.overlay.redirect"
    static let metacopy = "trusted.overlay.metacopy"

    init(inputs: String, upper: String) throws(FileTreeError) {
        levels = [
            Level(
                path: .root, inputs: try OutputFolder.destination(inputs).file,
                upper: try OutputFolder.destination(upper).file, isInPlace: true)
        ]
    }

    /// The overlay's upper folder at `path`, if listing it is enough to find all changes there.
    func listing(of path: TreePath) -> Descriptor? {
        levels.last.flatMap { $0.path == path && $0.isInPlace ? $0.upper : nil }
    }

    /// Decides whether to pack an entry; call it in walk order.
    func decision(on item: WalkItem) -> PackDecision {
        while !levels[levels.count - 1].path.contains(item.path) { levels.removeLast() }
        let parent = levels[levels.count - 1]
        let (now, before) = (item.status, parent.inputs?.status(of: item.name))
        if now.kind == .folder {
            let upper = parent.upper?.openFolder(item.name)
            levels.append(
                Level(
                    path: item.path, inputs: parent.inputs?.enterFolder(item.name), upper: upper,
                    isInPlace: parent.isInPlace && upper?.has(Self.redirect) == false))
            // Ignore a folder's times: its entries are compared one by one.
            return before?.kind == .folder && before?.mode == now.mode ? .descend : .include
        }
        guard let before, let inputs = parent.inputs, before.kind == now.kind,
            before.mode == now.mode, before.sizeBytes == now.sizeBytes,
            before.modifiedNanoseconds == now.modifiedNanoseconds
        else { return .include }
        if before == now { return .skip }
        if parent.isInPlace, now.kind == .file, let copy = parent.upper?.openFile(item.name),
            copy.has(Self.metacopy), !copy.has(Self.redirect)
        {
            return .skip
        }
        return item.hasSameContent(asNamesakeIn: inputs) ? .skip : .include
    }
}

extension PathTally {
    /// Counts the entries in an overlay's `lower` layer that the `upper` layer has changed or
    /// deleted.
    package init(of lower: String, hiddenBy upper: String) throws {
        self.init()
        var folders = [(path: TreePath.root, file: try OutputFolder.destination(lower).file)]
        try MergedWalk([PackSource(path: upper)], isUntrusted: true).run { item in
            while !folders[folders.count - 1].path.contains(item.path) { folders.removeLast() }
            let parent = folders[folders.count - 1].file
            guard let hidden = parent.status(of: item.name) else { return false }
            if item.status.kind == .folder, let folder = parent.enterFolder(item.name) {
                folders.append((item.path, folder))
                return true
            }
            let isSame =
                hidden.kind == item.status.kind && hidden.sizeBytes == item.status.sizeBytes
                && item.hasSameContent(asNamesakeIn: parent)
            if !isSame { add(item.path) }
            return false
        }
    }
}

extension WalkItem {
    /// Whether this file or link has the same content as the entry of the same name in `other`.
    func hasSameContent(asNamesakeIn other: Descriptor) -> Bool {
        if status.kind == .link { return folder.linkTarget(of: name) == other.linkTarget(of: name) }
        guard let ours = folder.openFile(name), let theirs = other.openFile(name) else {
            return false
        }
        return ours.hasSameContent(as: theirs, sizeBytes: status.sizeBytes)
    }
}

extension Descriptor {
    /// Whether the file has an extended attribute.
    func has(_ attribute: String) -> Bool {
        magpie_has_attribute(number, attribute) != 0
    }
}
