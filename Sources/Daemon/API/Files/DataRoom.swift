import Cluster
import Model
import OperatingSystem

/// Decides before an upload whether two nodes have room for a data set.
struct DataRoom {
    private typealias Store = (name: String, roomBytes: UInt64)

    /// The blob store of the node that receives the upload.
    private let own: Store
    /// The other nodes that answered, the one with most room first.
    private let others: [Store]
    /// The most room on any node, which may exceed what one set can take.
    private let freeBytesMax: UInt64

    init(_ stores: [NodeID: StoreUse], own id: NodeID, names: [(id: NodeID, name: String)]) {
        let all = names.compactMap { member in
            stores[member.id].map { (member.id, Store(member.name, $0.dataRoomBytes)) }
        }
        let free = stores.values.map { $0.freeBytes - min($0.freeBytes, DiskSpace.sizeBytesMin) }
        freeBytesMax = (free + stores.values.map(\.dataRoomBytes)).max() ?? 0
        own = all.first { $0.0 == id }?.1 ?? ("this node", 0)
        others = all.filter { $0.0 != id }.map(\.1).sorted { $0.roomBytes > $1.roomBytes }
    }

    /// Returns how many copies a data set can get, with warnings; throws if the nodes lack room.
    ///
    /// `newBytes` is how much of the set this node lacks, and `formerBytes` the size of the version
    /// that it replaces.
    func check(sizeBytes: UInt64, newBytes: UInt64, formerBytes: UInt64) throws(Refusal) -> (
        copies: Int, notices: [String]
    ) {
        let remedy =
            "free some space, or remove a set with 'client data rm' (its room can take five "
            + "minutes to come back); a new set may take half of a disk"
        guard newBytes <= own.roomBytes else {
            let larger = others.prefix(2).filter { $0.roomBytes >= sizeBytes }.map(\.name)
            throw Refusal(
                .conflict,
                "the files need \(Self.text(newBytes)), and node \(own.name), which takes the upload, "
                    + "has room for \(Self.text(own.roomBytes)); "
                    + (larger.count == 2
                        ? "\(larger[0]) and \(larger[1]) have enough, so connect to one of them with --node ssh://HOST"
                        : "\(remedy); or send it through a larger node, with --node ssh://HOST"))
        }
        // Assume that the node for the second copy has the previous version, and none of this
        // upload.
        let secondBytes = max(newBytes, sizeBytes - min(sizeBytes, formerBytes))
        if let best = others.first, best.roomBytes < secondBytes {
            throw Refusal(
                .conflict,
                "a second copy needs \(Self.text(secondBytes)), and no other node has room for more "
                    + "than \(Self.text(best.roomBytes)) (\(best.name)); \(remedy); or add a node")
        }
        var notices =
            others.isEmpty ? ["no other node is reachable, so the set gets only one copy"] : []
        if freeBytesMax / 2 < secondBytes {
            notices.append(
                "a node unpacks a set before a task uses it, and none may have room for that "
                    + "(\(Self.text(sizeBytes)) more)")
        }
        return (others.isEmpty ? 1 : 2, notices)
    }

    private static func text(_ bytes: UInt64) -> String {
        if bytes < 10 << 20 { return "\((bytes + 1_023) >> 10) KiB" }
        return bytes >= 10 << 30 ? "\(bytes >> 30) GiB" : "\(bytes >> 20) MiB"
    }
}
