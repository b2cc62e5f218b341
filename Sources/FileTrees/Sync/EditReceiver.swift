import Glibc
import Model

/// Applies the user's edits inside a task, and spares each version that the user has never had.
///
/// It runs as the task's user, in an exec session, and follows no link.
package final class EditReceiver {
    /// The argument that makes the client a receiver.
    package static let argument = "--receive-edits"

    private let top: String
    private var buffer: ArraySlice<UInt8> = []
    /// The content for the next edit, or why that could not be written.
    private var pending: Result<NewEntry, FileTreeError>?
    private var writers = LocalWriters(pauseCount: 0)

    /// Python and `make` compare times in whole seconds.
    private static let gapNanoseconds: Int64 = 1_000_000_000
    /// A predecessor's time that lies further ahead is wrong, and is not followed.
    private static let leadNanosecondsMax: Int64 = 3_600_000_000_000

    /// Receives into the folder `top`.
    package init(into top: String) { self.top = top }

    /// Answers standard input on standard output, and returns the exit code.
    package func run() -> Int32 {
        let (input, output) = (Descriptor(borrowing: 0), Descriptor(borrowing: 1))
        while let bytes = input.read(atMost: EditMessage.sizeBytesMax), !bytes.isEmpty {
            guard let replies = try? take(bytes), output.write(replies) else { return 1 }
        }
        pending = nil
        return 0
    }

    /// Takes more of the client's bytes, and returns the replies.
    func take(_ bytes: [UInt8]) throws(CodecError) -> [UInt8] {
        buffer = ArraySlice(Array(buffer) + bytes)
        var replies: [UInt8] = []
        while case var head = ByteReader(buffer.prefix(8)), let size = try? head.fixed64() {
            guard size <= EditMessage.sizeBytesMax else { throw .outOfBounds }
            guard buffer.count >= 8 + Int(size) else { break }
            replies += handle(try EditMessage(buffer.dropFirst(8).prefix(Int(size))))?.framed ?? []
            buffer = buffer.dropFirst(8 + Int(size))
        }
        return replies
    }

    private func handle(_ message: EditMessage) -> EditReply? {
        do throws(FileTreeError) {
            switch message {
            case .begin(let path):
                let entry = TreeEntry(path: path, kind: .file, mode: 0o600, modifiedNanoseconds: 0)
                pending = .success(
                    try NewEntry(entry, in: try folder(above: path), named: .temporary()))
            case .data(let bytes): try pending?.get().write(bytes)
            case .apply(let edit): return try apply(edit, pending.take())
            }
        } catch {
            guard case .apply = message else {
                pending = .failure(error)
                return nil
            }
            return .failed("\(error)")
        }
        return nil
    }

    private func apply(_ edit: Edit, _ data: Result<NewEntry, FileTreeError>?) throws(FileTreeError)
        -> EditReply
    {
        guard let content = edit.content else { return try remove(edit) }
        let file = LocalFile(edit.path.name, in: try folder(above: edit.path))
        let current = file.status
        if let current {
            if let version = try confirm(content, in: file, being: current, edit.replaces) {
                return .done(version)
            }
            if current.kind == .folder { removeBytecode(in: file) }
            if let refusal = refusal(of: edit, file, being: current) { return refusal }
        }
        if content.kind == .folder {
            if current != nil { try file.remove() }
            _ = try file.folder.enter(file.name, mode: content.mode | 0o700)
            return .done(file.status.map { FileVersion($0) })
        }
        guard let new = try entry(for: edit, content, in: file.folder, data) else { return .wanted }
        let temporary = LocalFile(
            new.name.text.dropLast().map { UInt8(truncatingIfNeeded: $0) }, in: file.folder)
        guard let written = temporary.status,
            temporary.contentChecksum(being: written) == content.checksum
        else {
            return .failed("it has changed while it was read")
        }
        try new.complete()
        try stamp(
            temporary, content,
            after: edit.replaces.versions + [current.map { FileVersion($0) }].compactMap { $0 })
        // The task may have written the file while the content was checked.
        if let now = file.status, now != current { return .differs(FileVersion(now)) }
        if current?.kind == .folder { try file.remove() }
        guard let version = temporary.status, temporary.move(to: file) else {
            throw .system("write", "\(edit.path)")
        }
        new.keep()
        return .done(FileVersion(version))
    }

    private func remove(_ edit: Edit) throws(FileTreeError) -> EditReply {
        guard let parent = OutputFolder.parent(of: edit.path, in: top),
            case let file = LocalFile(edit.path.name, in: parent), let current = file.status
        else { return .done(nil) }
        guard current.kind != .folder else {
            // A folder in which the task has files of its own stays.
            removeBytecode(in: file)
            try? file.remove()
            return .done(nil)
        }
        if let refusal = refusal(of: edit, file, being: current) { return refusal }
        try file.remove()
        return .done(nil)
    }

    /// Removes a folder's `__pycache__`, which never comes back as a result, and would keep the folder alive.
    private func removeBytecode(in folder: LocalFile) {
        let name = FileName("__pycache__")
        guard let above = folder.folder.file.openFolder(FileName(folder.name)),
            let cache = above.openFolder(name)
        else { return }
        for file in cache.names where file.suffix(4).elementsEqual(".pyc".utf8) {
            unlinkat(cache.number, FileName(file).text, 0)
        }
        unlinkat(above.number, name.text, AT_REMOVEDIR)
    }

    /// The version of a file that has the edit's content already, after giving it the edit's mode.
    private func confirm(
        _ content: Edit.Content, in file: LocalFile, being current: FileStatus,
        _ known: KnownVersions
    )
        throws(FileTreeError) -> FileVersion?
    {
        guard current.kind == content.kind else { return nil }
        guard content.kind != .folder else { return FileVersion(current) }
        guard content.kind == .link || current.sizeBytes == content.sizeBytes,
            file.contentChecksum(being: current) == content.checksum
        else { return nil }
        // The client takes a sent file that is missing from the outputs for deleted, so this must be one.
        if !known.versions.contains(FileVersion(current)) {
            try stamp(file, content, after: [])
        } else if content.kind == .file, current.mode != content.mode {
            fchmodat(file.folder.descriptor, FileName(file.name).text, content.mode, 0)
        }
        return file.status.map { FileVersion($0) }
    }

    /// Why the task's file must stay.
    private func refusal(of edit: Edit, _ file: LocalFile, being current: FileStatus) -> EditReply?
    {
        let isFree =
            current.kind == .folder
            ? file.folder.file.openFolder(FileName(file.name))?.names.isEmpty == true
            : edit.replaces.contains(
                FileVersion(current), checksum: file.contentChecksum(being: current))
        guard isFree else { return .differs(FileVersion(current)) }
        return current.kind == .file && writers.hold(file)
            ? .failed("the task has it open for writing") : nil
    }

    private func entry(
        for edit: Edit, _ content: Edit.Content, in folder: OutputFolder,
        _ data: Result<NewEntry, FileTreeError>?
    ) throws(FileTreeError) -> NewEntry? {
        guard content.kind == .link else { return try data?.get() }
        let entry = TreeEntry(
            path: edit.path, kind: .link, mode: content.mode, modifiedNanoseconds: 0,
            linkTarget: content.linkTarget)
        return try NewEntry(entry, in: folder, named: .temporary())
    }

    /// Gives a file its mode, and this machine's time: at least a second after its predecessors'.
    private func stamp(
        _ file: LocalFile, _ content: Edit.Content, after predecessors: [FileVersion]
    )
        throws(FileTreeError)
    {
        let (now, name) = (FileClock.now, FileName(file.name))
        let time = predecessors.map(\.modifiedNanoseconds).filter {
            $0 < now + Self.leadNanosecondsMax
        }
        .reduce(now) { max($0, $1 + Self.gapNanoseconds) }
        guard
            content.kind == .link
                || fchmodat(file.folder.descriptor, name.text, content.mode, 0) == 0,
            utimensat(
                file.folder.descriptor, name.text, FileClock.times(modified: time),
                AT_SYMLINK_NOFOLLOW) == 0
        else { throw .system("write", file.path) }
    }

    private func folder(above path: TreePath) throws(FileTreeError) -> OutputFolder {
        var folder = try OutputFolder.destination(top)
        for name in path.parent.names { folder = try folder.enter(Array(name), mode: 0o777) }
        return folder
    }
}
