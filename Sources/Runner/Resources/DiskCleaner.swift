import FileTrees
import Glibc
import Model

/// Frees the disk from the files of a container that was stopped for filling it (decision 120).
///
/// Its root file system goes first, but for its results, and then whatever the node can make again.
/// Only if that is not enough do the largest files in `/work` go, or most of its log.
struct DiskCleaner {
    let watch: ResourceWatch
    let rotator: LogRotator
    let work: ContainerWork

    /// How much is kept of a log that filled the disk, in bytes.
    private static let logEndSizeBytes: UInt64 = 4 << 20
    /// The log's number among the files, whose numbers are their inodes.
    private static let logNumber: UInt64 = 0
    /// The most removed files that the log names.
    private static let namedCountMax = 100

    /// Cleans up after a program has ended; blocks the thread.
    ///
    /// A successful program's results are removed only if the disk is still full.
    func clean(_ paths: ContainerPaths, after victim: DiskWatch.Victim, hasSucceeded: Bool) {
        func free() -> UInt64 { watch.diskSpace?.free[keyPath: victim.measure] ?? .max }
        // Add the sizes up, since a file system may report freed space only later.
        var expected = free()
        if !hasSucceeded { work.kept.gather(paths, withStrays: false) }
        let scratch = hasSucceeded ? LayerResults(of: paths)?.scratch : nil
        for folder in scratch ?? ["\(paths.layer)/upper", paths.softwareLayers] {
            expected &+= DiskSurvey.use(of: folder)[keyPath: victim.measure]
            Files.remove(folder)
        }
        HomeCaches.release(paths)
        watch.makeRoom { max(expected, free()) < victim.cleanup.goal }
        guard max(expected, free()) < victim.cleanup.goal,
            !hasSucceeded || watch.diskSpace?.isFull == true
        else { return }
        work.change(paths.id) {
            let byBytes = victim.measure == \.bytes
            let files = candidates(of: paths, byBytes: byBytes)
            var chosen = Set(
                victim.cleanup.choose(among: files, free: max(expected, free())).map(\.number))
            if chosen.remove(Self.logNumber) != nil {
                rotator.trimNow(paths.id, toAtMost: Self.logEndSizeBytes)
            }
            if !chosen.isEmpty { remove(chosen, of: paths, byBytes: byBytes) }
        }
    }

    /// The files that the task has written; if inodes are short, those in crowded folders go first.
    private func candidates(of paths: ContainerPaths, byBytes: Bool) -> [DiskCleanup.File] {
        let started = Files.status(paths.startedMark)?.modifiedNanoseconds ?? 0
        var files: [DiskCleanup.File] = []
        var linked: Set<UInt64> = []
        var walk = TreeWalk(Array(paths.work.root.utf8), opensDirectories: false)
        while let (name, status) = walk.next() {
            let (inode, bytes) = (UInt64(status.st_ino), UInt64(status.st_blocks) * 512)
            guard status.isFile, status.changedNanoseconds >= started,
                status.st_nlink == 1 || linked.insert(inode).inserted
            else { continue }
            files.append(
                DiskCleanup.File(
                    number: inode, amount: byBytes ? bytes : 1,
                    weight: byBytes ? bytes : UInt64(walk.siblingCount),
                    time: status.modifiedNanoseconds))
            // Otherwise a whole checkpoint would go, and the smaller draft of the next would stay.
            files[files.count - 1].isTemporary = Self.isTemporary(name)
        }
        let logBytes = byBytes ? DiskSurvey.use(of: paths.log).bytes.less(Self.logEndSizeBytes) : 0
        let log = DiskCleanup.File(
            number: Self.logNumber, amount: logBytes, weight: logBytes, time: 0)
        return logBytes > 0 ? files + [log] : files
    }

    /// Whether a word of a name marks a draft, as in `last.pt.tmp` or `model.part`.
    private static func isTemporary(_ name: [UInt8]) -> Bool {
        let words = String(decoding: name, as: UTF8.self).split { "._-".contains($0) }
        return words.contains { $0 == "tmp" }
            || ["part", "partial", "incomplete"].contains(words.last)
    }

    /// Removes files from `/work`, and names them in the log and in the attempt's outputs.
    private func remove(_ inodes: Set<UInt64>, of paths: ContainerPaths, byBytes: Bool) {
        // Mark the folder first, so that no checkpoint is taken of what is left.
        paths.work.noteRemoval("")
        var (tally, count, lines) = (PathTally(), 0, [String]())
        var walk = TreeWalk(Array(paths.work.root.utf8), opensDirectories: false)
        while let (name, status) = walk.next() {
            guard status.isFile, inodes.contains(UInt64(status.st_ino)) else { continue }
            // A database is damaged without its journal, and a journal damages an older version.
            let main = TreePath(valid: name).map { $0.database ?? $0 }
            for name in main.map({ ([$0] + $0.journals).map(\.bytes) }) ?? [name] {
                guard let size = walk.directory.rawStatus(of: FileName(name))?.st_size,
                    unlinkat(walk.directory.number, FileName(name).text, 0) == 0
                else { continue }
                let path = walk.path(of: name)
                tally.add(path)
                count += 1
                guard count <= Self.namedCountMax else { continue }
                let shown = FileTreeError.quoted(String(decoding: path, as: UTF8.self))
                lines.append("removed \(shown) (\(size) bytes)")
            }
        }
        let cause = byBytes ? "nearly full" : "short of inodes"
        paths.work.noteRemoval(
            "the node's disk was \(cause), so some were removed: \(tally.text ?? "")")
        if count > lines.count { lines.append("removed \(count - lines.count) more files") }
        paths.addToLog(lines.map { "the node's disk is \(cause): \($0)" })
    }
}
