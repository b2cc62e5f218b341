/// A folder of `/work` that is stored while a task runs, and put back for its next attempt.
package struct CheckpointSpec: Hashable, Sendable {
    /// The checkpoint that one member of a retried array starts from.
    package struct MemberStart: Hashable, Sendable {
        /// The member.
        package var index: UInt32
        /// Its newest checkpoint in the earlier array.
        package var checkpoint: Checkpoint

        /// Describes a member's start.
        package init(index: UInt32, checkpoint: Checkpoint) {
            self.index = index
            self.checkpoint = checkpoint
        }
    }

    /// The folder, relative to `/work`; see `isValid(folder:)`.
    package var folder: String
    /// How often it is stored if it has changed; within `intervals`.
    package var interval: Duration
    /// What a retry starts from until it has a checkpoint of its own.
    ///
    /// In the spec that a container is created from, it is the checkpoint to put in place.
    package var start: Checkpoint?
    /// The same for the members of a retried array, in rising order.
    package var memberStarts: [MemberStart] = []

    /// The interval of a task that names none.
    package static let intervalDefault: Duration = .seconds(300)
    /// The intervals that a task may have.
    package static let intervals: ClosedRange<Duration> = .seconds(1) ... .seconds(7 * 86_400)
    /// How many members of one retry can resume.
    package static let memberStartsMax = 1_024

    /// Describes a task's checkpoints.
    package init(
        folder: String, interval: Duration = CheckpointSpec.intervalDefault,
        start: Checkpoint? = nil
    ) {
        self.folder = folder
        self.interval = interval
        self.start = start
    }

    /// Whether a path names a folder below `/work`, without empty, `.` or `..` components.
    package static func isValid(folder: String) -> Bool {
        let dot = UInt8(ascii: ".")
        let names = Array(folder.utf8)
            .split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        return folder.utf8.count <= TaskFiles.pathSizeBytesMax && !folder.utf8.contains(0)
            && !names.contains { $0.count <= 2 && $0.allSatisfy { $0 == dot } }
    }

    /// All folders that are stored; `.` stands for all of `/work`.
    package var folders: [String] { [folder] }

    /// The trees that the task, or its members, start from.
    package var startTrees: [FileTree] {
        (start.map { [$0.tree] } ?? []) + memberStarts.map(\.checkpoint.tree)
    }

    /// These settings of an array, for one of its members.
    package func ofMember(_ index: UInt32) -> CheckpointSpec {
        let start = memberStarts.first { $0.index == index }?.checkpoint
        return CheckpointSpec(folder: folder, interval: interval, start: start)
    }
}

extension CheckpointSpec: WireCodable {
    /// Writes all properties.
    package func encode(into writer: inout ByteWriter) {
        writer.string(folder)
        writer.signed(interval.nanoseconds)
        writer.bool(start != nil)
        start?.encode(into: &writer)
        writer.list(memberStarts) {
            $0.varint(UInt64($1.index))
            $1.checkpoint.encode(into: &$0)
        }
    }

    /// Reads all properties, within their bounds.
    package init(from reader: inout ByteReader) throws(CodecError) {
        folder = try reader.string(max: TaskFiles.pathSizeBytesMax)
        interval = .nanoseconds(try reader.signed())
        start = try reader.bool() ? try Checkpoint(from: &reader) : nil
        memberStarts = try reader.list(max: Self.memberStartsMax) { (reader) throws(CodecError) in
            MemberStart(index: try reader.varint32(), checkpoint: try Checkpoint(from: &reader))
        }
        guard Self.isValid(folder: folder), Self.intervals.contains(interval) else {
            throw .outOfBounds
        }
    }
}
