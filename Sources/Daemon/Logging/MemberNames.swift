import Cluster
import Model

/// What the daemon's log calls the members.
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

    /// A member's name, with its ID when others have that name too.
    ///
    /// The ID alone stands for a member that is not known, and for a name that would tear the line
    /// apart: others choose it.
    subscript(_ id: NodeID) -> String {
        guard let name = names[id], !name.isEmpty,
            !DaemonSettings.isUnprintable(name)
        else { return "\(id)" }
        return counts[name] == 1 ? name : "\(name) (\(id))"
    }
}
