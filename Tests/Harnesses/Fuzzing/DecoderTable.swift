import Cluster
import ControlAPI
import Cron
import FileTrees
import Gossip
import Lock
import Model
import Raft
import Runner

/// All decoders; each target lists its own.
package enum DecoderTable {
    /// All decoders, ordered by target and then by name.
    package static let all: [ByteDecoder] =
        ModelDecoders.all + GossipDecoders.all + RaftDecoders.all + LockDecoders.all
        + CronDecoders.all
        + ClusterDecoders.all + FileTreesDecoders.all + RunnerDecoders.all + ControlAPIDecoders.all

    /// The decoder of this name.
    package static func named(_ name: String) -> ByteDecoder? { all.first { $0.name == name } }
}

extension ByteDecoder {
    /// The decoder's name in a form suitable for a file name.
    package var fileName: String { name.split(separator: ", ").joined(separator: "-") }
}
