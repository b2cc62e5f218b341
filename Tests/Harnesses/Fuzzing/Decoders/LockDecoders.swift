import Model

@testable import Lock

/// Everything in `Lock` that is made from bytes.
enum LockDecoders {
    /// One line for each; new ones go here.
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
        // Older versions have written no machine, or not when it was started.
        ByteDecoder(LockSessionRow.self, .settled),
        ByteDecoder(LockTable.self),
        ByteDecoder(LockTable.Client.self),
        ByteDecoder(LockTable.Entry.self),
    ]
}
