/// The part of `/work` that is stored while a task runs, and put back for its next attempt.
package struct CheckpointSpec: Hashable, Sendable {
    /// The checkpoint that one member of a retried array starts from.
    package struct MemberStart: Hashable, Sendable {
        /// The array member's index.
        package var index: UInt32
        /// The array member's newest checkpoint from before the retry.
        package var checkpoint: Checkpoint

        /// Pairs an array member with the checkpoint that it resumes from.
        package init(index: UInt32, checkpoint: Checkpoint) {
            self.index = index
            self.checkpoint = checkpoint
        }
    }

    /// The folders that the user named, relative to `/work`; see `hasValidFolders`.
    package var folders: [String]
    /// Whether live sync is on, which also stores each file of `/work` outside `folders`.
    package var hasLiveSync = false
    /// How often changed folders are stored; within `intervals`.
    package var interval: Duration
    /// The checkpoint that a retried task starts from, until it has taken a checkpoint itself.
    ///
    /// When a container is created, this is set to the checkpoint to restore.
    package var start: Checkpoint?
    /// The starting checkpoints of a retried array's members, in index order.
    package var memberStarts: [MemberStart] = []

    /// The folder name that means all of `/work`; only differences from the inputs are then stored.
    package static let wholeWork = "."
    /// How many folders a task may name.
    package static let foldersMax = 16
    /// The default interval.
    package static let intervalDefault: Duration = .seconds(300)
    /// The allowed range of checkpoint intervals.
    package static let intervals: ClosedRange<Duration> = .seconds(1) ... .seconds(7 * 86_400)
    /// The most members of a retried array that can resume from a checkpoint.
    package static let memberStartsMax = 1_024

    /// Describes a task's checkpoints.
    package init(
        folders: [String], interval: Duration = CheckpointSpec.intervalDefault,
        start: Checkpoint? = nil
    ) {
        self.folders = folders
        self.interval = interval
        self.start = start
    }

    /// Describes the checkpoints of one folder.
    package init(
        folder: String, interval: Duration = CheckpointSpec.intervalDefault,
        start: Checkpoint? = nil
    ) {
        self.init(folders: [folder], interval: interval, start: start)
    }

    /// Whether a path names a folder below `/work`, without empty, `.` or `..` components.
    package static func isValid(folder: String) -> Bool {
        let dot = UInt8(ascii: ".")
        let names = Array(folder.utf8)
            .split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        return folder.utf8.count <= TaskFiles.pathSizeBytesMax && !folder.utf8.contains(0)
            && !names.contains { $0.count <= 2 && $0.allSatisfy { $0 == dot } }
    }

    /// Whether there is something to checkpoint, and every folder is `.` or a path below `/work`.
    package var hasValidFolders: Bool {
        (hasLiveSync || !folders.isEmpty) && folders.count <= Self.foldersMax
            && folders.allSatisfy { $0 == Self.wholeWork || Self.isValid(folder: $0) }
    }

    /// Whether all of `/work` is stored.
    package var coversWork: Bool { hasLiveSync || folders.contains(Self.wholeWork) }

    /// Whether only one folder below `/work` is stored, which is all that release 0.3.0 supports.
    package var isSingleFolder: Bool { folders.count == 1 && !coversWork }

    /// The first checkpoint folder, or `.` if all of `/work` is stored.
    package var folder: String { coversWork ? Self.wholeWork : folders.first ?? "" }

    /// The checkpoint trees that the task, or the array's members, start from.
    package var startTrees: [FileTree] {
        (start.map { [$0.tree] } ?? []) + memberStarts.map(\.checkpoint.tree)
    }

    /// Returns an array's checkpoint settings for the array member with this index.
    package func ofMember(_ index: UInt32) -> CheckpointSpec {
        var spec = self
        spec.memberStarts = []
        spec.start = memberStarts.first { $0.index == index }?.checkpoint
        return spec
    }
}

extension CheckpointSpec: WireCodable {
    /// Writes all properties; a list of folders is marked by a leading empty string.
    package func encode(into writer: inout ByteWriter) {
        writer.string(isSingleFolder ? folder : "")
        if !isSingleFolder {
            writer.list(folders) { $0.string($1) }
            writer.bool(hasLiveSync)
        }
        writer.signed(interval.nanoseconds)
        writer.bool(start != nil)
        start?.encode(into: &writer)
        writer.list(memberStarts) {
            $0.varint(UInt64($1.index))
            $1.checkpoint.encode(into: &$0)
        }
    }

    /// Decodes all properties, enforcing their size limits.
    package init(from reader: inout ByteReader) throws(CodecError) {
        let single = try reader.string(max: TaskFiles.pathSizeBytesMax)
        folders = [single]
        if single.isEmpty {
            folders = try reader.list(max: Self.foldersMax) { (reader) throws(CodecError) in
                try reader.string(max: TaskFiles.pathSizeBytesMax)
            }
            hasLiveSync = try reader.bool()
        }
        interval = .nanoseconds(try reader.signed())
        start = try reader.bool() ? try Checkpoint(from: &reader) : nil
        memberStarts = try reader.list(max: Self.memberStartsMax) { (reader) throws(CodecError) in
            MemberStart(index: try reader.varint32(), checkpoint: try Checkpoint(from: &reader))
        }
        guard hasValidFolders, isSingleFolder != single.isEmpty, Self.intervals.contains(interval)
        else {
            throw .outOfBounds
        }
    }
}

extension FieldFormat<CheckpointSpec?> {
    /// The wire format of a checkpoint spec; decoding fails if the spec's `isSingleFolder` differs
    /// from the argument.
    static func checkpoint(isSingleFolder: Bool) -> Self {
        Self(
            write: { $0?.encode(into: &$1) },
            read: { (reader) throws(CodecError) in
                let spec = try CheckpointSpec(from: &reader)
                guard spec.isSingleFolder == isSingleFolder else { throw .malformed }
                return spec
            })
    }
}
