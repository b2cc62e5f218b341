import ProtocolInspection

@testable import Model

/// The byte and text decoders in `Model`.
enum ModelDecoders {
    static let all: [ByteDecoder] = [
        ByteDecoder(KeyRingChange.self),
        ByteDecoder(KeyRingChange.Kind.self),
        ByteDecoder(Architecture.self),
        ByteDecoder(ArchitectureChoice.self),
        ByteDecoder(ArrayRole.self),
        ByteDecoder(ArraySpec.self),
        ByteDecoder(AttemptCount.self),
        ByteDecoder(BirthDot.self),
        ByteDecoder(BlobReply.self),
        ByteDecoder(BlobRequest.self),
        ByteDecoder(ForwardRequest.self),
        ByteDecoder(BootID.self),
        ByteDecoder(ExecSessionReply.self),
        ByteDecoder(ExecSessionCommand.self),
        ByteDecoder(ExecSessionKey.self),
        ByteDecoder(ExecProgram.self),
        ByteDecoder(Checkpoint.self),
        ByteDecoder(CheckpointSpec.self),
        ByteDecoder(ChunkSpec.self),
        ByteDecoder(ClusterID.self),
        ByteDecoder(CollectedTasks.self),
        ByteDecoder(ContainerID.self),
        ByteDecoder(Dependency.self),
        ByteDecoder(Eviction.self),
        ByteDecoder(FencingToken.self),
        ByteDecoder(FileTree.self),
        ByteDecoder(ImageDigest.self),
        ByteDecoder(ImageName.self),
        ByteDecoder(LocalMinute.self),
        ByteDecoder(LogChunk.self),
        ByteDecoder(LogCursor.self),
        ByteDecoder(LogStart.self),
        ByteDecoder(MachineID.self),
        ByteDecoder(MemberIndices.self),
        ByteDecoder(NotifyEvents.self),
        ByteDecoder(NodeDrain.self, .settled),
        ByteDecoder(NodeID.self),
        ByteDecoder(OutcomeReason.self),
        ByteDecoder(RankSpec.self),
        ByteDecoder(Roster.self),
        ByteDecoder(PeerAddress.self),
        ByteDecoder(ResourceCounts.self),
        ByteDecoder(ResourceUsage.self),
        ByteDecoder(RestartPolicy.self),
        ByteDecoder(ScheduleRole.self),
        ByteDecoder(ScheduleSpec.self),
        ByteDecoder(SessionID.self),
        ByteDecoder(RotationStatement.self),
        ByteDecoder(TaskFiles.self),
        ByteDecoder(TaskID.self),
        ByteDecoder(TaskOutcome.self),
        ByteDecoder(TaskSoftware.self),
        // Missing fields get their defaults, which re-encoding writes out.
        ByteDecoder(TaskSpec.self, .settled),
        ByteDecoder(TerminalSize.self),
        ByteDecoder(UnixAccount.self),
        ByteDecoder(UsageSample.self),
        ByteDecoder(GPUReading.self),
        ByteDecoder(WallTime.self),
        ByteDecoder(text: "Model.ContainerID, text") { ContainerID($0)?.description },
        ByteDecoder(text: "Model.ImageDigest, text") { ImageDigest($0)?.description },
        ByteDecoder(text: "Model.ImageName, text") { ImageName($0)?.description },
        ByteDecoder(text: "Model.OutcomeReason, text") {
            let read = OutcomeReason(stored: $0)
            let written = OutcomeReason(
                read.cause?.text ?? read.text, outputs: read.outputs, start: read.start,
                cancels: read.cancels)
            return String(decoding: written.bytes, as: UTF8.self)
        },
        ByteDecoder(text: "Model.PeerAddress, text") { PeerAddress($0)?.description },
        ByteDecoder(text: "Model.TaskID, text") { TaskID($0)?.description },
        ByteDecoder("Model.FrameSplitter", .unwritten, frames),
        ByteDecoder("Model.ChunkLog", .unwritten, chunkLog),
    ]

    /// Checks that a chunk's log parses to the same events however it is split into pieces.
    ///
    /// The log is `bytes` as given, followed by the same bytes framed as records.
    private static func chunkLog(_ bytes: [UInt8]) throws -> [UInt8] {
        let framed = bytes.split(separator: 0).flatMap { ChunkLog.frame(Array($0)) }
        let stream = bytes + framed
        func events(cutEvery size: Int) -> [ChunkLog.Event] {
            var log = ChunkLog(memberCount: 8)
            return log.read(
                stride(from: 0, to: stream.count, by: size).map {
                    let part = Array(stream[$0...].prefix(size))
                    return LogEntry(stream: .stdout, time: WallTime(milliseconds: 0), bytes: part)
                })
        }
        let whole = events(cutEvery: max(stream.count, 1))
        precondition(whole == events(cutEvery: 3), "events depend on where a log is cut")
        if whole.isEmpty { throw CodecError.malformed }
        return []
    }

    /// Checks that a stream gives the same frames, or the same failure, wherever it is split.
    private static func frames(_ bytes: [UInt8]) throws -> [UInt8] {
        func frames(cutEvery size: Int) -> (whole: [[UInt8]], hasFailed: Bool) {
            var splitter = FrameSplitter()
            var whole: [[UInt8]] = []
            var begin = 0
            while begin < bytes.count {
                let end = min(begin + size, bytes.count)
                splitter.append(bytes[begin..<end])
                do {
                    while let frame = try splitter.next() { whole.append(frame) }
                } catch {
                    return (whole, true)
                }
                begin = end
            }
            return (whole, false)
        }
        let whole = frames(cutEvery: max(bytes.count, 1))
        let parts = frames(cutEvery: 3)
        precondition(whole == parts, "frames hang on where a stream is cut")
        if whole.hasFailed { throw CodecError.outOfBounds }
        return []
    }
}
