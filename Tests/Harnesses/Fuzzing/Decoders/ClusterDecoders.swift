import Model

@testable import Administration
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Notifications
@testable import Reports
@testable import Scheduling
@testable import Table

/// The byte decoders in the targets that make up `Node`.
enum ClusterDecoders {
    static let all: [ByteDecoder] = [
        ByteDecoder(ArraySummary.self),
        ByteDecoder(AttemptRow.self),
        ByteDecoder(BlobMessage.self),
        ByteDecoder(CancelMessage.self),
        ByteDecoder(CheckpointExtras.self),
        ByteDecoder(CheckpointRegister.self),
        ByteDecoder(ClockMessage.self),
        ByteDecoder("Content.DataMessage", .canonical) { try DataMessage(decoding: $0).encoded },
        ByteDecoder(DataMount.self),
        ByteDecoder(DataVersion.self),
        ByteDecoder("Notifications.DestinationMessage", .canonical) {
            try DestinationMessage(decoding: $0).encoded
        },
        ByteDecoder(DestinationTable.Row.self),
        ByteDecoder(DotPage.self),
        ByteDecoder(DrainMessage.self, .settled),
        ByteDecoder(ImageCatalog.Row.self),
        ByteDecoder("Scheduling.LimitMessage", .canonical) {
            try LimitMessage(decoding: $0).encoded
        },
        ByteDecoder(KeptFolders.self),
        ByteDecoder(LimitTable.Row.self),
        ByteDecoder(PauseRegister.self),
        ByteDecoder(PushReach.self),
        ByteDecoder(ResultMarks.self),
        ByteDecoder(ResultPage.self),
        ByteDecoder(RowPatch.self),
        ByteDecoder(SentMarks.self),
        // Decoding skips unreadable deltas, so re-encoding may change the bytes.
        ByteDecoder(TableDeltas.self, .settled),
        ByteDecoder(TableMessage.self, .settled),
        // Re-encoding drops each `RowPatch` that is not yet matched to an attempt's row.
        ByteDecoder(TaskDelta.self, .settled),
        ByteDecoder(TaskRecord.Close.self),
        ByteDecoder(TaskRecord.Submission.self, .settled),
        // Older rows lack `endSeenMinutes`, which re-encoding adds.
        ByteDecoder(TaskRow.self, .settled),
        ByteDecoder(TaskUpdates.Register.self),
        ByteDecoder(TimeLimitAnswer.self),
        ByteDecoder(UseMessage.self),
        ByteDecoder(DayUsage.self, .settled),
        ByteDecoder(NodeUsage.self, .settled),
        ByteDecoder(OpenRun.self),
        ByteDecoder(UsageMessage.self, .settled),
        ByteDecoder(UsageRow.self, .settled),
        ByteDecoder("Content.ImageMessage", .canonical) { bytes in
            try ImageMessage(decoding: bytes).encoded
        },
        ByteDecoder("Messaging.PeerMessage", .canonical) { bytes in
            try PeerMessage(decoding: bytes).encoded
        },
        ByteDecoder("Table.RunSkip", .canonical) { bytes in
            let reason = OutcomeReason(stored: String(decoding: bytes, as: UTF8.self))
            let outcome = TaskOutcome(kind: .canceled, reason: reason)
            guard let skip = RunSkip(outcome) else { throw CodecError.malformed }
            return skip.outcome.reason.bytes
        },
        ByteDecoder("Table.TableRow", .unwritten) { bytes in
            // Split the input into a row's key, which has 9 or 17 bytes, and its value.
            let size = min(bytes.first.map { $0 < 3 ? 9 : 17 } ?? 0, bytes.count)
            let row = DurableImage.Row(
                key: Array(bytes[..<size]), value: Array(bytes[size...]))
            _ = try TableRow.read(row)
            return []
        },
        ByteDecoder("Table.UnknownFields", .settled) { bytes in
            var writer = ByteWriter()
            try UnknownFields(frames: bytes).encode(into: &writer)
            return writer.bytes
        },
    ]
}
