import Model

@testable import Raft

/// The byte decoders in `Raft`.
enum RaftDecoders {
    static let all: [ByteDecoder] = [
        ByteDecoder(RaftEntry.self),
        // Older versions omit the log position at which the node stopped voting, so re-encoding may
        // change the bytes.
        ByteDecoder(RaftHardState.self, .settled),
        ByteDecoder(RaftMembers.self),
        ByteDecoder(RaftMessage.self),
        ByteDecoder(RaftSnapshot.self),
    ]
}
