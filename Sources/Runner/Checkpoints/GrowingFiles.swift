import FileTrees
import Foundation
import Glibc
import Model

/// Detects log files that a program reopens for each write.
///
/// A file counts as a log if it was only appended to for a whole checkpoint interval. A change
/// counts as an append if the bytes at the file's start and at its previous end are unchanged.
struct GrowingFiles {
    private struct Mark: Codable, Equatable {
        var inode: UInt64
        var sizeBytes: UInt64
        var changedNanoseconds: Int64
        /// A digest of the file's first and last bytes; `nil` until the file has been seen to grow.
        var sample: String?
    }

    private struct File {
        var mark: Mark
        var firstGrowth: ContinuousClock.Instant?
        var isLog = false
    }

    /// The most files that are treated as logs.
    static let logsMax = 1_024
    private static let sampleSizeBytes: UInt64 = 16 << 10

    private let folder: CheckpointFolder
    /// The file that persists each log's last state, for the final checkpoint and daemon restarts.
    private let recordFile: String
    private var files: [TreePath: File] = [:]

    init(of folder: CheckpointFolder) {
        (self.folder, recordFile) = (folder, "\(folder.records)/logs")
        let record = try? JSONDecoder().decode(
            [[UInt8]: Mark].self, from: Data(Files.read(recordFile) ?? []))
        for (bytes, mark) in record ?? [:] {
            if let path = TreePath(valid: bytes) { files[path] = File(mark: mark, isLog: true) }
        }
    }

    /// Scans the checkpoint folder, listing log files and `others` apart from the rest (blocking).
    mutating func survey(settingAside others: Set<TreePath>) throws -> FolderSurvey {
        let before = logMarks
        let survey = try folder.survey(settingAside: others.union(before.keys))
        var (followed, room) = ([TreePath: File](), Self.logsMax - before.count)
        for (path, status) in survey.setAside.merging(survey.recentFiles, uniquingKeysWith: { $1 })
        {
            let file = follow(path, status, mayBecomeLog: room > 0)
            if file.isLog, before[path] == nil { room -= 1 }
            followed[path] = file
        }
        files = followed
        let after = logMarks
        guard after != before else { return survey }
        let record = Dictionary(uniqueKeysWithValues: after.map { ($0.key.bytes, $0.value) })
        try? Files.replace(recordFile, with: JSONEncoder().encode(record))
        return Set(after.keys) == Set(before.keys)
            ? survey : try folder.survey(settingAside: others.union(after.keys))
    }

    func isLog(_ path: TreePath) -> Bool { files[path]?.isLog == true }

    private var logMarks: [TreePath: Mark] { files.filter(\.value.isLog).mapValues(\.mark) }

    private func follow(_ path: TreePath, _ status: FileStatus, mayBecomeLog: Bool) -> File {
        var mark = Mark(
            inode: status.inode, sizeBytes: status.sizeBytes,
            changedNanoseconds: status.changedNanoseconds)
        guard var file = files[path], file.mark.inode == mark.inode,
            file.mark.sizeBytes <= mark.sizeBytes
        else { return File(mark: mark) }
        let hasGrown = file.mark.sizeBytes < mark.sizeBytes
        guard hasGrown || file.mark.changedNanoseconds != mark.changedNanoseconds else {
            return file
        }
        guard let (old, new) = samples(of: path, file.mark.sizeBytes, mark.sizeBytes),
            (file.mark.sample ?? old) == old
        else { return File(mark: mark) }
        mark.sample = new
        file.mark = mark
        guard hasGrown else { return file }
        let first = file.firstGrowth ?? .now
        file.firstGrowth = first
        if mayBecomeLog, ContinuousClock.now - first >= folder.interval { file.isLog = true }
        return file
    }

    /// Digests of the file's first and last bytes, at its `old` size and at its `new` size.
    private func samples(of path: TreePath, _ old: UInt64, _ new: UInt64) -> (String, String)? {
        let root = Descriptor(path: folder.work.root, O_DIRECTORY)
        // The task may have replaced the file with a symlink or a pipe.
        let file = root?.openInside(FileName(path.bytes), O_NONBLOCK | O_NOFOLLOW)
        guard let file else { return nil }
        func sample(upTo end: UInt64) -> String {
            let size = min(end, Self.sampleSizeBytes)
            let parts = [0, end - size].compactMap {
                file.read(offset: $0, limit: Int(size))
            }
            return "\(BlobDigest(hashing: Array(parts.joined())))"
        }
        return (sample(upTo: old), sample(upTo: new))
    }
}
