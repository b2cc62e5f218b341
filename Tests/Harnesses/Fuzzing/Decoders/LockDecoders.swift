import Model

@testable import Lock

/// The byte decoders in `Lock`.
enum LockDecoders {
    static let all: [ByteDecoder] = [
        ByteDecoder(AcquireRequest.self),
        ByteDecoder(BirthIntervals.self),
        ByteDecoder(LockEntryPayload.self),
        ByteDecoder(CommitWatermark.self),
        ByteDecoder(LockGenerationRow.self),
        ByteDecoder(LockMessage.self),
        ByteDecoder(LockOperation.self),
        ByteDecoder(LockRequest.self),
        ByteDecoder(LockResult.self),
        // Older versions' rows lack the machine ID or the ID of the machine's boot; re-encoding
        // adds them.
        ByteDecoder(LockSessionRow.self, .settled),
        ByteDecoder(LockTable.self),
        ByteDecoder(LockTable.Client.self),
        ByteDecoder(LockTable.Entry.self),
    ]
}
