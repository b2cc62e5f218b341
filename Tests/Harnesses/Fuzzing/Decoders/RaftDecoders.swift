import Model

@testable import Raft

/// The byte decoders in `Raft`.
enum RaftDecoders {
    static let all: [ByteDecoder] = [
        ByteDecoder(RaftEntry.self),
        // Older versions did not record where in the log the node stopped voting.
        ByteDecoder(RaftHardState.self, .settled),
        ByteDecoder(RaftMembers.self),
        ByteDecoder(RaftMessage.self),
        ByteDecoder(RaftSnapshot.self),
    ]
}
