import Model

/// The simulator's own record of a run's checkpoints.
struct CheckpointLedger {
    /// A checkpoint that a node has written into its table.
    struct Entry {
        let checkpoint: Checkpoint
        /// The index of the machine that ran the attempt.
        let writer: Int
        let time: Int64
    }

    /// The checkpoint state of one attempt whose container was created.
    struct Attempt {
        let machine: Int
        /// The daemon process instance that created the container.
        let instance: UInt64
        var folder: VirtualFolder
        var isForfeited = false
        var finalAsked: Int64?
        /// Whether storing the final checkpoint failed, such as on a full disk.
        var wasFinalRefused = false
        /// A checkpoint folder that was set aside because it may be half-written, and the daemon
        /// instance that set it aside.
        var setAside: (tree: FileTree, instance: UInt64)?
        /// The checkpoint merged from all ranks' final checkpoint folders.
        var finalRound: FileTree?
        var isReported = false
    }

    var attempts: [ContainerID: Attempt] = [:]
    /// For the digest of each rank's part of a checkpoint, the container that it came from and the
    /// folder's content.
    var parts: [BlobDigest: (id: ContainerID, content: VirtualFolder.Content)] = [:]
    /// Numbers the checkpoint rounds; the key is the digests of the ranks' folders that were merged
    /// into the round's checkpoint.
    var rounds: [[BlobDigest?]: Int] = [:]
    /// When each claim on a task with checkpoints was granted.
    var grants: [ContainerID: Int64] = [:]
    /// For each task that has not started since it was granted, the time of the earliest grant.
    var waitingSince: [TaskID: Int64] = [:]
    var stored: [BlobDigest: Int64] = [:]
    private var entries: [TaskID: [Entry]] = [:]
    private var seen: Set<Checkpoint> = []

    /// Records a checkpoint seen in a node's table; returns whether it is new.
    mutating func record(_ entry: Entry, of task: TaskID) -> Bool {
        guard seen.insert(entry.checkpoint).inserted else { return false }
        entries[task, default: []].append(entry)
        return true
    }

    /// The task's latest checkpoint among those recorded before `time`.
    func newest(of task: TaskID, before time: Int64) -> Entry? {
        entries[task]?.filter { $0.time < time }.max { $0.checkpoint < $1.checkpoint }
    }

    /// Forgets the checkpoints that a restarted daemon had recorded but not persisted.
    mutating func restarted(_ machine: Int, knowing newest: (TaskID) -> Checkpoint?) {
        for (task, list) in entries where list.contains(where: { $0.writer == machine }) {
            let known = newest(task)
            entries[task] = list.filter { entry in
                entry.writer != machine || known.map { entry.checkpoint <= $0 } == true
            }
        }
    }
}
