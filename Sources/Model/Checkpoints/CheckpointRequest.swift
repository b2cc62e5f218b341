/// Asks the runner to store a container's checkpoint folder.
package struct CheckpointRequest: Hashable, Sendable {
    /// When a checkpoint is taken, which decides how its consistency is checked.
    package enum Occasion: Hashable, Sendable {
        /// The program runs: wait up to about an interval for a quiet moment.
        case periodic
        /// The program has exited with 0: take the folder as it is.
        case exited
        /// The program exited with 1 to 127, perhaps because a child process was killed.
        case failed
        /// The program was killed: store the folder only if its last write preceded the stop.
        case killed
    }

    /// The step to perform; a multi-node task takes each checkpoint in a round of steps.
    package enum Step: Hashable, Sendable {
        /// Store the folder as a checkpoint.
        case whole
        /// Store this rank's folder for merging; with no `round`, record it in the attempt's row.
        case read(round: UInt64?)
        /// Answer `unchanged` if this rank's folder is unchanged since it was read as `previous`.
        case confirm(round: UInt64)
        /// Merge the ranks' stored folders into the `previous` checkpoint; only on rank 0.
        case merge(round: UInt64, Parts)
    }

    /// The ranks' trees of one round, all stored on this node.
    package struct Parts: Hashable, Sendable {
        /// Each rank's stored folder, by rank; `nil` if the rank was lost or never started.
        package var trees: [BlobDigest?]
        /// The ranks whose programs never ran, and so have changed nothing.
        package var unstarted: Set<Int>
        /// Whether rank 0's program launches the other ranks' processes.
        package var hasLauncher: Bool

        /// Describes a round's parts.
        package init(_ trees: [BlobDigest?], unstarted: Set<Int>, hasLauncher: Bool) {
            self.unstarted = unstarted
            self.trees = trees
            self.hasLauncher = hasLauncher
        }
    }

    /// The step to perform.
    package var step = Step.whole
    /// The folder and the interval.
    package var spec: CheckpointSpec
    /// The task's files.
    package var files: TaskFiles
    /// Why the checkpoint is taken now.
    package var occasion: Occasion
    /// The checkpoint tree that the attempt last stored or started from; `nil` if none is known.
    package var previous: BlobDigest?

    /// Describes a request.
    package init(spec: CheckpointSpec, files: TaskFiles, occasion: Occasion, previous: BlobDigest?)
    {
        self.spec = spec
        self.files = files
        self.occasion = occasion
        self.previous = previous
    }
}

/// The result of a `CheckpointRequest`.
package enum CheckpointResult: Hashable, Sendable {
    /// The folder is in the blob store; the tree may be the previous one.
    case stored(FileTree)
    /// The folder is in the blob store, with a warning for the user.
    case storedWithRemark(FileTree, CheckpointRemark)
    /// The folder is in the blob store, but may hold a half-written save.
    case setAside(FileTree, CheckpointFailure)
    /// The folder is as in the previous tree.
    case unchanged
    /// Nothing was stored.
    case notStored(CheckpointFailure)
}

/// Why a checkpoint was not stored or recorded.
package struct CheckpointFailure: Error, Hashable, Sendable {
    /// The causes; their raw values are stored.
    package enum Cause: String, Hashable, Sendable, CaseIterable {
        /// The folder is missing, or has no files.
        case empty
        /// The path is a file or a link.
        case notFolder = "not_folder"
        /// A volume or another mount covers the folder.
        case mounted
        /// The program never stopped writing for long enough.
        case busy
        /// The program was killed, and may have been writing.
        case interrupted
        /// The folder exceeds a limit of file trees.
        case tooLarge = "too_large"
        /// The node's disk or blob store is full.
        case noSpace = "no_space"
        /// Reading or storing the folder failed for another reason.
        case failed
        /// No other node stored a copy.
        case notCopied = "not_copied"
        /// The store did not answer in time.
        case timedOut = "timed_out"
    }

    /// The cause.
    package let cause: Cause
    /// Details for display, such as a file's name; may be empty.
    package let detail: String

    /// Longer details are cut to this size.
    package static let detailSizeBytesMax = 256

    /// Describes a failure.
    package init(_ cause: Cause, detail: String = "") {
        self.cause = cause
        self.detail = detail.cut(toBytes: CheckpointFailure.detailSizeBytesMax)
    }

    /// What went wrong and what to do, to follow "the checkpoint was not stored: ".
    package var message: String {
        let (what, advice) =
            switch cause {
            case .empty: ("the folder is missing or empty", "check that the program saves there")
            case .notFolder: ("the path is not a folder", "give --checkpoint a folder")
            case .mounted: ("a mount covers the folder", "choose a folder outside volumes")
            case .busy:
                ("the folder never stopped changing", "keep logs elsewhere, or save less often")
            case .interrupted:
                (
                    "the program was killed, and may have been writing",
                    "exit after saving on the stop signal, or raise --grace"
                )
            case .tooLarge: ("the folder is too large", "keep fewer files in it")
            case .noSpace: ("the node has no room for it", "free disk space there")
            case .failed: ("the folder could not be read or stored", "see the node's log")
            case .notCopied: ("no second node took a copy", "check the other nodes and their disks")
            case .timedOut: ("storing it took too long", "check the node's disk")
            }
        return "\(what)\(detail.isEmpty ? "" : " (\(detail))"); \(advice)"
    }
}
