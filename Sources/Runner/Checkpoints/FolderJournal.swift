import Dispatch
import FileTrees
import Glibc
import Model

/// Records, with inotify, which subfolders of its checkpoint folder a rank renames or removes.
///
/// Periodic scans would miss a `tmp` folder that is created, filled and renamed between two scans.
/// If no daemon ran during a rename, only the new name is known. Renames in folders beyond the
/// `watchesMax` limit are missed, and so are not applied to the other ranks' files when merging.
final class FolderJournal: @unchecked Sendable {
    /// The most folders that are watched; shallower folders take precedence.
    static let watchesMax = 4_096

    private static let events = UInt32(IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO)
    /// The delay before a folder rename is written to disk, where a restarted daemon can read it.
    private static let saveDelay = DispatchTimeInterval.milliseconds(200)

    private let folder: CheckpointFolder
    private let inotify: Int32
    private let source: any DispatchSourceRead
    private let queue = DispatchQueue(label: "magpie.checkpoint-journal")
    /// The folder of each inotify watch; this and later properties are accessed only on `queue`.
    private var watches: [Int32: TreePath] = [:]
    private var moves: [FolderMove]
    /// A pending `IN_MOVED_FROM`, which the next event may pair with a destination.
    private var leaving: (cookie: UInt32, move: FolderMove)?
    private var isSaved = true

    /// Starts a journal from the renames saved on disk; `nil` if no inotify instance is available.
    init?(of folder: CheckpointFolder, started: WallTime) {
        let inotify = inotify_init1(Int32(IN_CLOEXEC | IN_NONBLOCK))
        guard inotify >= 0 else { return nil }
        (self.folder, self.inotify, moves) = (folder, inotify, Self.savedMoves(of: folder))
        source = DispatchSource.makeReadSource(fileDescriptor: inotify, queue: queue)
        watch(.root)
        noteUnseenRenames(since: started)
        source.setEventHandler { [weak self] in self?.readEvents() }
        source.setCancelHandler { Glibc.close(inotify) }
        source.activate()
    }

    deinit { source.cancel() }

    /// The folder renames and removals that a `FolderJournal` has saved to disk.
    static func savedMoves(of folder: CheckpointFolder) -> [FolderMove] {
        Files.read(file(of: folder)).flatMap { try? RankPart.Notes(decoding: $0) }?.moves ?? []
    }

    /// Writes all recorded folder renames and removals to disk; blocks the thread.
    func flush() {
        queue.sync {
            readEvents()
            finishLeaving()
            save()
        }
    }

    private static func file(of folder: CheckpointFolder) -> String { "\(folder.records)/moves" }

    private func save() {
        guard !isSaved else { return }
        var notes = RankPart.Notes()
        notes.moves = moves
        isSaved = (try? Files.replace(Self.file(of: folder), with: notes.encoded)) != nil
    }

    /// Finds folders renamed while unwatched: a rename sets their ctime, but not their mtime.
    private func noteUnseenRenames(since start: WallTime) {
        let known = Set(moves.compactMap(\.destination))
        for path in watches.values.sorted() where !path.isRoot && !known.contains(path) {
            guard let status = Files.status("\(folder.work.root)/\(path)") else { continue }
            let (changed, modified) = (status.st_ctim, status.st_mtim)
            let nanoseconds = Int64(changed.tv_sec) * 1_000_000_000 + Int64(changed.tv_nsec)
            guard (changed.tv_sec, changed.tv_nsec) != (modified.tv_sec, modified.tv_nsec),
                nanoseconds / 1_000_000 > start.milliseconds
            else { continue }
            append(FolderMove(number: 0, source: path, destination: path, nanoseconds: nanoseconds))
        }
    }

    /// Whether `path` is inside a checkpoint folder, or is an ancestor of one.
    private func matters(_ path: TreePath) -> Bool {
        folder.contains(path) || folder.paths.contains(where: path.contains)
    }

    /// Watches a folder recursively, without following symlinks out of `/work`.
    private func watch(_ top: TreePath) {
        guard let root = Descriptor(path: folder.work.root, O_DIRECTORY) else { return }
        var pending = [top][...]
        while watches.count < Self.watchesMax, let path = pending.popFirst() {
            guard matters(path),
                let opened = root.openInside(FileName("\(path)"), O_DIRECTORY | O_NOFOLLOW)
            else { continue }
            defer { opened.close() }
            let name = "/proc/self/fd/\(opened.number)"
            let number = inotify_add_watch(inotify, name, Self.events)
            guard number >= 0 else { continue }
            watches[number] = path
            _ = Files.forEachEntry(in: name) { name, kind in
                guard kind == DT_DIR || kind == DT_UNKNOWN else { return }
                if let inner = Self.path(Array(name.utf8), in: path) { pending.append(inner) }
            }
        }
    }

    private static func path(_ name: [UInt8], in parent: TreePath) -> TreePath? {
        TreePath(valid: parent.isRoot ? name : parent.bytes + "/".utf8 + name)
    }

    /// Reads a bounded number of events, so that a busy program cannot stall a checkpoint.
    private func readEvents() {
        let headSizeBytes = MemoryLayout<inotify_event>.size
        withUnsafeTemporaryAllocation(byteCount: 1 << 20, alignment: 8) { buffer in
            let count = read(inotify, buffer.baseAddress, buffer.count)
            var offset = 0
            while offset + headSizeBytes <= count {
                let event = buffer.loadUnaligned(fromByteOffset: offset, as: inotify_event.self)
                let name = buffer[(offset + headSizeBytes)...].prefix(Int(event.len))
                offset += headSizeBytes + Int(event.len)
                if event.mask & UInt32(IN_IGNORED) != 0 { watches[event.wd] = nil }
                guard event.mask & UInt32(IN_ISDIR) != 0, let parent = watches[event.wd],
                    let path = Self.path(Array(name.prefix { $0 != 0 }), in: parent)
                else { continue }
                handle(event, at: path)
            }
        }
    }

    private func handle(_ event: inotify_event, at path: TreePath) {
        let isArrival = event.mask & UInt32(IN_MOVED_TO) != 0
        if isArrival, leaving?.cookie == event.cookie { leaving?.move.destination = path }
        finishLeaving()
        guard !isArrival, event.mask & UInt32(IN_CREATE) == 0 else { return watch(path) }
        let move = FolderMove(
            number: 0, source: path, destination: nil, nanoseconds: FolderSurvey.nowNanoseconds)
        leaving = (event.cookie, move)
        if event.mask & UInt32(IN_DELETE) != 0 { finishLeaving() }
    }

    /// Records the pending move; a folder moved out of the watched tree counts as removed.
    private func finishLeaving() {
        guard let move = leaving.take()?.move else { return }
        for (number, path) in watches where move.source.contains(path) {
            watches[number] = move.place(of: path)
            if watches[number] == nil { inotify_rm_watch(inotify, number) }
        }
        guard matters(move.source) || move.destination.map(matters) == true else { return }
        append(move)
    }

    private func append(_ move: FolderMove) {
        var move = move
        move.number = (moves.last?.number ?? 0) + 1
        // A folder's removal replaces the preceding removals of its subfolders.
        while move.destination == nil, let last = moves.last, last.destination == nil,
            last.source != move.source, move.source.contains(last.source)
        {
            moves.removeLast()
        }
        moves = moves.suffix(FolderMove.countMax - 1) + [move]
        if isSaved {
            queue.asyncAfter(deadline: .now() + Self.saveDelay) { [weak self] in self?.save() }
        }
        isSaved = false
    }
}
