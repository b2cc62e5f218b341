import Glibc
import Model
import OperatingSystem

/// What this machine has exchanged with a task of `run --sync`; all its clients share that.
///
/// A client that changes the record holds the lock of the folder's downloads. Source: decision 136.
package final class SyncRecord {
    /// The local files whose edits are sent.
    package var folder: SyncedFolder
    /// The number of the attempt that the entries describe.
    package private(set) var attempt: Int
    var entries: [TreePath: SyncEntry] = [:] { didSet { isSaved = false } }

    private let path: String
    /// The file's status when it was last read or written.
    private var stored: FileStatus?
    private var isSaved = true

    private static let format = Array("magpie sync 1\n".utf8)
    /// How many entries of a folder that is not synced are searched for changes.
    private static let unsyncedCountMax = 2_000

    /// Starts the record of a task that is about to be sent this folder.
    package init(at path: String, of folder: SyncedFolder) throws {
        (self.path, self.folder, attempt) = (path, folder, 1)
        entries = try folder.scan().mapValues {
            SyncEntry(state: .input, local: $0, task: FileVersion($0), input: FileVersion($0))
        }
        isSaved = false
        try save()
    }

    /// Reads a record; `nil` if it is missing or damaged.
    package init?(at path: String) {
        guard let (folder, attempt, entries, status) = Self.read(path) else { return nil }
        (self.path, self.folder, self.attempt) = (path, folder, attempt)
        (self.entries, stored) = (entries, status)
    }

    /// Reads what other clients have recorded meanwhile.
    package func refresh() {
        guard Files.status(path).map({ FileStatus($0) }) != stored,
            let (_, attempt, entries, status) = Self.read(path)
        else { return }
        (self.attempt, self.entries, stored) = (attempt, entries, status)
        isSaved = true
    }

    /// Writes the record, if it has changed.
    package func save() throws {
        guard !isSaved else { return }
        try write(to: path, attempt: attempt)
        (stored, isSaved) = (Files.status(path).map { FileStatus($0) }, true)
    }

    /// Copies the record for a retry, which has the same inputs and perhaps some of the edits.
    package func copy(to other: String) throws { try write(to: other, attempt: 0) }

    /// Notes that another attempt runs, which may lack whatever has changed since the submission.
    package func begin(attempt number: Int) {
        guard number != attempt else { return }
        attempt = number
        entries = entries.mapValues { entry in
            var entry = entry
            // What the last attempt has deleted may be back, in any earlier version.
            let wasDeleted =
                entry.state == .apart && entry.task == nil && !entry.replaceable.versions.isEmpty
            if entry.state == .sent || entry.state == .fetched || wasDeleted { entry.state = .due }
            return entry
        }
    }

    /// The paths at which each side has a version of its own.
    package var conflicts: [TreePath] {
        entries.filter { $1.state == .refused || $1.state == .disputed }.keys.sorted()
    }

    /// The paths at which the task has an older version than the local one, which was not sent.
    package var outdated: [TreePath] {
        entries.filter { $1.state == .apart && $1.task != nil && $1.local?.kind == .file }.keys
            .sorted()
    }

    /// Whether the task has refused an edit, and its own version has not come yet.
    package var hasRefusals: Bool { entries.values.contains { $0.state == .refused } }

    /// The paths whose local entry the task may lack, given a scan of the folder.
    package func changes(in scan: [TreePath: FileStatus]) -> [TreePath] {
        let changed = scan.filter { path, status in
            entries[path].map { $0.state == .due || !$0.isCurrent(status) } ?? true
        }
        let gone = entries.filter { path, entry in
            scan[path] == nil && (entry.state == .due || entry.local != nil && folder.lacks(path))
        }
        // A folder must be empty before it goes, and must exist before its content comes.
        return gone.keys.sorted(by: >) + changed.keys.sorted()
    }

    /// The task's versions that the user has taken from their paths, for example by renaming their folder.
    func removedVersions(in scan: [TreePath: FileStatus]) -> Set<FileVersion> {
        let removed = entries.lazy.filter { path, entry in
            [.fetched, .sent, .due].contains(entry.state)
                && (scan[path] == nil || entry.local == nil)
        }
        return Set(removed.flatMap(\.value.known.versions))
    }

    /// The files in a folder that is not synced which have changed since a Unix time, other than by a fetch.
    package func changes(below top: TreePath, since nanoseconds: Int64) -> [TreePath] {
        var walk = TreeWalk(Array("\(folder.top)/\(top)".utf8), opensDirectories: false)
        var found: [TreePath] = []
        for _ in 0..<Self.unsyncedCountMax {
            guard let (name, raw) = walk.next() else { break }
            let (path, status) = (top.appending(walk.path(of: name)[...]), FileStatus(raw))
            if status.kind == .file, status.changedNanoseconds > nanoseconds,
                !status.isSameVersion(as: entries[path]?.local), !SyncedFolder.isScratch(path)
            {
                found.append(path)
            }
        }
        return found.sorted()
    }

    /// Whether the task still has a file that was fetched from a folder; `nil` if none was fetched.
    package func hasFetchedFile(below top: TreePath) -> Bool? {
        let own = entries.filter { top.contains($0.key) && $0.value.local?.kind != .folder }
        return own.isEmpty ? nil : own.values.contains { $0.task != nil }
    }

    private func write(to path: String, attempt: Int) throws {
        var writer = ByteWriter()
        writer.raw(Self.format)
        folder.encode(into: &writer)
        writer.varint(UInt64(attempt))
        writer.list(Array(entries)) {
            $0.blob($1.key.bytes)
            $1.value.encode(into: &$0)
        }
        writer.fixed64(Checksum(writer.bytes[...]).value)
        try Files.replace(path, with: writer.bytes)
    }

    private static func read(_ path: String) -> (
        SyncedFolder, Int, [TreePath: SyncEntry], FileStatus
    )? {
        guard let file = Descriptor(path: path), let status = file.status,
            let bytes = file.read(count: Int(status.sizeBytes)), bytes.starts(with: format)
        else { return nil }
        var (reader, end) = (ByteReader(bytes.dropFirst(format.count)), ByteReader(bytes.suffix(8)))
        guard (try? end.fixed64()) == Checksum(bytes.dropLast(8)).value,
            let folder = try? SyncedFolder(from: &reader), let attempt = try? reader.varint32(),
            let entries = try? reader.list(
                max: Int(2 * TreeLimits.entryCountMax),
                { (reader) throws(CodecError) in
                    (try TreePath(syncedFrom: &reader), try SyncEntry(from: &reader))
                })
        else { return nil }
        return (folder, Int(attempt), Dictionary(entries) { $1 }, status)
    }
}

extension TreePath {
    init(syncedFrom reader: inout ByteReader) throws(CodecError) {
        guard let path = TreePath(valid: Array(try reader.blob(max: TreeLimits.pathSizeBytesMax)))
        else {
            throw .malformed
        }
        self = path
    }
}
