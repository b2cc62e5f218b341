package import Model

/// Turns the changes in a synced folder into messages for `EditReceiver`, and records its replies.
///
/// Its owner holds the record's lock. Calls must not overlap.
package final class EditSender: @unchecked Sendable {
    /// Why a changed file has not reached the task.
    package enum Obstacle: Hashable, Sendable {
        /// Another task's download has brought it.
        case downloaded
        case tooLarge
        /// A program on this machine has it open for writing.
        case open
        case failure(String)
    }

    /// The files that were not sent; the task's refusals are in the record.
    package private(set) var unsent: [(path: TreePath, obstacle: Obstacle)] = []
    /// Whether `next` has anything to send.
    package var hasEdits: Bool { !edits.isEmpty }

    /// The largest file that is sent.
    package static let sizeBytesMax: UInt64 = 1 << 30
    /// The content of a larger file goes only once the task has asked for it.
    private static let offeredSizeBytesMax: UInt64 = 1 << 20
    /// The most that `next` returns, which is what a node takes in one request.
    private static let pieceSizeBytes = 64 << 10

    private let record: SyncRecord
    private var edits: [(edit: Edit, local: FileStatus?, hasContent: Bool)] = []
    private var position = 0
    private var reading: (file: Descriptor, leftBytes: UInt64)?
    private var buffer: ArraySlice<UInt8> = []

    /// Reads the changed files, and saves their checksums, so that they are known if they return.
    package init(
        _ record: SyncRecord, scan: [TreePath: FileStatus], task: String, _ origins: FileOrigins
    ) throws {
        self.record = record
        var writers = LocalWriters(pauseCount: 2)
        let removed = record.removedVersions(in: scan)
        for path in record.changes(in: scan) {
            var entry = record.entries[path] ?? SyncEntry(state: .due)
            guard scan[path] != nil || record.folder.lacks(path) else {
                // It is not covered, so nothing can make the new attempt agree.
                record.entries[path] = nil
                continue
            }
            let file = scan[path] == nil ? nil : record.folder.file(at: path)
            let status = file?.status
            // A file that has just vanished may be in the middle of a save.
            guard scan[path] == nil || status != nil else { continue }
            guard let file, let status else {
                add(Edit(path: path, content: nil, replaces: entry.replaceable), &entry, local: nil)
                continue
            }
            guard entry.state == .due || !entry.isCurrent(status) else { continue }
            if status.kind != .folder, origins.wasDownloaded(status),
                !(entry.state == .due && status.isSameFile(as: entry.local)),
                !removed.contains(FileVersion(status))
            {
                let isOwn = origins.wasDownloaded(status, from: [task])
                if !isOwn { unsent.append((path, .downloaded)) }
                if !isOwn || !status.isSameFile(as: entry.local) { entry.state = .apart }
                entry.local = status
                record.entries[path] = entry
            } else if status.sizeBytes > Self.sizeBytesMax {
                unsent.append((path, .tooLarge))
                (entry.state, entry.local) = (.apart, status)
                record.entries[path] = entry
            } else if status.kind == .file, writers.hold(file) {
                if record.entries[path] != nil, !FileOrigins.isLog(path) {
                    unsent.append((path, .open))
                }
            } else if let content = Self.content(of: file, being: status) {
                add(
                    Edit(path: path, content: content, replaces: entry.replaceable), &entry,
                    local: status)
            } else {
                unsent.append((path, .failure("it cannot be read")))
            }
        }
        try record.save()
    }

    /// The programs, libraries and object files for `architecture` that are about to be sent.
    package func files(for architecture: Architecture) -> [TreePath] {
        edits.map(\.edit).filter { edit in
            guard let content = edit.content, content.kind == .file else { return false }
            return record.folder.file(at: edit.path)?.architecture(mode: content.mode)
                == architecture
        }.map(\.path)
    }

    /// The next bytes for the receiver; empty at the end.
    package func next() -> [UInt8] {
        while buffer.count < Self.pieceSizeBytes, let message = nextMessage() {
            buffer = ArraySlice(Array(buffer) + message.framed)
        }
        defer { buffer = buffer.dropFirst(Self.pieceSizeBytes) }
        return Array(buffer.prefix(Self.pieceSizeBytes))
    }

    /// Records the receiver's replies; the files that it has asked for are then sent by `next`.
    package func take(_ output: [UInt8]) throws {
        let sent = edits
        (edits, position, reading, buffer) = ([], 0, nil, [])
        for ((edit, local, hadContent), reply) in zip(sent, EditReply.all(in: output)) {
            guard var entry = record.entries[edit.path] else { continue }
            switch reply {
            case .done(let version):
                (entry.state, entry.local, entry.task) = (.sent, local, version)
                version.map { entry.known.add($0) }
            case .differs(let version):
                (entry.state, entry.local, entry.task) = (.refused, local, version)
            case .wanted where !hadContent: edits.append((edit, local, true))
            case .wanted: unsent.append((edit.path, .failure("it cannot be read")))
            case .failed(let cause): unsent.append((edit.path, .failure(cause)))
            }
            entry.nanoseconds = FileClock.preciseNow
            record.entries[edit.path] = entry
        }
        try record.save()
    }

    private func add(_ edit: Edit, _ entry: inout SyncEntry, local: FileStatus?) {
        edits.append((edit, local, edit.content?.sizeBytes ?? 0 <= Self.offeredSizeBytesMax))
        if let content = edit.content, content.kind != .folder {
            entry.known.add(checksum: content.checksum)
        }
        (entry.state, entry.nanoseconds) = (.due, FileClock.preciseNow)
        record.entries[edit.path] = entry
    }

    private static func content(of file: LocalFile, being status: FileStatus) -> Edit.Content? {
        // A second save within the same tick would leave the status as it is.
        FileClock.waitUntilPassed(status.changedNanoseconds)
        guard let kind = status.kind,
            let checksum = kind == .folder ? 0 : file.contentChecksum(being: status)
        else { return nil }
        return Edit.Content(
            kind: kind, mode: status.mode, sizeBytes: kind == .file ? status.sizeBytes : 0,
            checksum: checksum,
            linkTarget: kind == .link
                ? file.folder.file.linkTarget(of: FileName(file.name)) ?? [] : [])
    }

    private func nextMessage() -> EditMessage? {
        guard position < edits.count else { return nil }
        let (edit, _, hasContent) = edits[position]
        if let (file, leftBytes) = reading {
            if leftBytes > 0,
                let bytes = file.read(count: Int(min(leftBytes, UInt64(Self.pieceSizeBytes)))),
                !bytes.isEmpty
            {
                reading?.leftBytes -= UInt64(bytes.count)
                return .data(bytes[...])
            }
        } else if hasContent, let content = edit.content, content.kind == .file,
            let local = record.folder.file(at: edit.path),
            let file = local.folder.file.openFile(FileName(local.name))
        {
            reading = (file, content.sizeBytes)
            return .begin(edit.path)
        }
        (reading, position) = (nil, position + 1)
        return .apply(edit)
    }
}
