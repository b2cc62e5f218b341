import Model

@testable import Raft

/// Everything in `Raft` that is made from bytes.
enum RaftDecoders {
    /// One line for each; new ones go here.
    static let all: [ByteDecoder] = [
        ByteDecoder(RaftEntry.self),
        // Older versions have not written where the node ceased to vote.
        ByteDecoder(RaftHardState.self, .settled),
        ByteDecoder(RaftMembers.self),
        ByteDecoder(RaftMessage.self),
        ByteDecoder(RaftSnapshot.self),
    ]
}
