import Cluster
import Model

/// The members' display names in the daemon's log.
struct MemberNames {
    private var names: [NodeID: String] = [:]
    /// How many members have each name.
    private var counts: [String: Int] = [:]

    init(_ members: [(id: NodeID, name: String)]) {
        for (id, name) in members {
            names[id] = name
            counts[name, default: 0] += 1
        }
    }

    /// A member's name, with its ID if the name is not unique.
    ///
    /// Returns only the ID for an unknown member or an unprintable name, since peers choose their
    /// own names.
    subscript(_ id: NodeID) -> String {
        guard let name = names[id], !name.isEmpty,
            !DaemonSettings.isUnprintable(name)
        else { return "\(id)" }
        return counts[name] == 1 ? name : "\(name) (\(id))"
    }
}
