import Model

/// What became of the checkpoints of a run, as the world saw it.
struct CheckpointLedger {
    /// A checkpoint that a node has written into its table.
    struct Entry {
        let checkpoint: Checkpoint
        /// The machine of its attempt.
        let writer: Int
        let time: Int64
    }

    /// One attempt with a container.
    struct Attempt {
        let machine: Int
        /// The life of the daemon that created it.
        let instance: UInt64
        var folder: VirtualFolder
        var isForfeited = false
        /// When the final checkpoint was last asked for.
        var finalAsked: Int64?
        /// Whether the disk kept the store from taking it.
        var wasFinalRefused = false
        /// The folder that the store has set aside, and the life of the daemon that was told so.
        var setAside: (tree: FileTree, instance: UInt64)?
        /// The whole checkpoint that the store has made of all ranks' final folders.
        var finalRound: FileTree?
        /// Whether its node's report of the end was checked.
        var isReported = false
    }

    var attempts: [ContainerID: Attempt] = [:]
    /// What the part of a rank holds.
    var parts: [BlobDigest: (id: ContainerID, content: VirtualFolder.Content)] = [:]
    /// Numbers the different sets of parts that were merged.
    var rounds: [[BlobDigest?]: Int] = [:]
    /// When each claim on a task with checkpoints was granted.
    var grants: [ContainerID: Int64] = [:]
    /// The first grant of each task since its program last started.
    var waitingSince: [TaskID: Int64] = [:]
    /// When each tree was first stored.
    var stored: [BlobDigest: Int64] = [:]
    private var entries: [TaskID: [Entry]] = [:]
    private var seen: Set<Checkpoint> = []

    /// Takes a checkpoint that a table shows; returns whether it is new.
    mutating func record(_ entry: Entry, of task: TaskID) -> Bool {
        guard seen.insert(entry.checkpoint).inserted else { return false }
        entries[task, default: []].append(entry)
        return true
    }

    /// The highest checkpoint that was recorded before this time.
    func newest(of task: TaskID, before time: Int64) -> Entry? {
        entries[task]?.filter { $0.time < time }.max { $0.checkpoint < $1.checkpoint }
    }

    /// A daemon has started: what it had recorded and no longer knows never reached its disk.
    mutating func restarted(_ machine: Int, knowing newest: (TaskID) -> Checkpoint?) {
        for (task, list) in entries where list.contains(where: { $0.writer == machine }) {
            let known = newest(task)
            entries[task] = list.filter { entry in
                entry.writer != machine || known.map { entry.checkpoint <= $0 } == true
            }
        }
    }
}
