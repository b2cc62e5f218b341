import Glibc
import Model
import NIOCore

/// The IDs that the process at the other end of a Unix socket had when it connected.
struct PeerCredentials: Sendable {
    let user: UInt32
    let group: UInt32
    let otherGroups: [UInt32]

    /// The kernel's limit on supplementary groups.
    static let groupsMax = 65_536
    /// `SO_PEERGROUPS`, since Linux 4.13.
    private static let groupsOption: Int32 = 59

    var account: UnixAccount { UnixAccount(user: user, group: group, otherGroups: otherGroups) }

    func isMember(of id: UInt32) -> Bool { group == id || otherGroups.contains(id) }

    /// Asks the kernel, on the channel's event loop; `nil` once the connection is closed.
    static func read(from channel: any NIOCore.Channel) -> PeerCredentials? {
        let found = try? channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(
            of: NIOBSDSocket.Handle.self
        ) { socket -> PeerCredentials? in
            // `struct ucred`: process, user and group.
            guard let ids = numbers(SO_PEERCRED, of: socket, countMax: 3), ids.count == 3 else {
                return nil
            }
            let groups =
                numbers(groupsOption, of: socket, countMax: 64)
                ?? numbers(groupsOption, of: socket, countMax: groupsMax)
            return PeerCredentials(user: ids[1], group: ids[2], otherGroups: groups ?? [])
        }
        return found ?? nil
    }

    private static func numbers(_ option: Int32, of socket: Int32, countMax: Int) -> [UInt32]? {
        var numbers = [UInt32](repeating: 0, count: countMax)
        var sizeBytes = socklen_t(countMax * MemoryLayout<UInt32>.size)
        guard getsockopt(socket, SOL_SOCKET, option, &numbers, &sizeBytes) == 0 else { return nil }
        return Array(numbers.prefix(Int(sizeBytes) / MemoryLayout<UInt32>.size))
    }
}
