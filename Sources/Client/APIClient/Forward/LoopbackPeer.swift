package import Glibc
package import NIOCore
import OperatingSystem

/// Finds the local user behind a TCP connection on loopback, which has no `SO_PEERCRED`.
///
/// It asks the kernel for the one socket. `/proc/net/tcp` lists all of the machine's, and can skip
/// a line while they change.
///
/// Source: sock_diag(7).
package enum LoopbackPeer {
    private static let netlinkSockDiag: Int32 = 4
    private static let sockDiagByFamily: UInt16 = 20
    private static let requestSizeBytes: UInt32 = 72
    private static let loopbackIndex: UInt32 = 1
    /// The places of fields in a reply: its `nlmsghdr`, and then an `inet_diag_msg`.
    private static let offsets = (type: 4, state: 17, user: 80, inode: 84)

    /// The owner of the other end of an accepted connection; `nil` if the kernel does not know it.
    package static func user(of channel: any Channel) -> uid_t? {
        guard let peer = channel.remoteAddress, let own = channel.localAddress,
            let kernel = Descriptor(
                socket(
                    AF_NETLINK, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), netlinkSockDiag)
            ), kernel.write(request(from: peer, to: own).readableBytesView),
            let reply = kernel.read(atMost: 1_024).map({ ByteBuffer(bytes: $0) }),
            reply.getInteger(at: offsets.type, endianness: .host) == sockDiagByFamily,
            let state: UInt8 = reply.getInteger(at: offsets.state),
            let user: uid_t = reply.getInteger(at: offsets.user, endianness: .host),
            let inode: UInt32 = reply.getInteger(at: offsets.inode, endianness: .host)
        else { return nil }
        // If the connection is gone, the kernel answers with a listener on the peer's port.
        guard Int(state) != TCP_LISTEN else { return nil }
        // A socket that its program has closed is given as root's.
        return user == 0 && inode == 0 ? nil : user
    }

    /// An `nlmsghdr` and an `inet_diag_req_v2` that ask for one TCP socket, in any state.
    private static func request(from source: SocketAddress, to target: SocketAddress) -> ByteBuffer
    {
        var bytes = ByteBuffer()
        bytes.writeInteger(requestSizeBytes, endianness: .host)
        bytes.writeMultipleIntegers(sockDiagByFamily, UInt16(1), UInt64(0), endianness: .host)
        bytes.writeMultipleIntegers(
            UInt8(source.protocol.rawValue), UInt8(IPPROTO_TCP), UInt16(0), UInt32.max)
        for end in [source, target] { bytes.writeInteger(UInt16(end.port ?? 0)) }
        for end in [source, target] {
            var host: [UInt8] = []
            if case .v4(let ip) = end { withUnsafeBytes(of: ip.address.sin_addr) { host += $0 } }
            if case .v6(let ip) = end { withUnsafeBytes(of: ip.address.sin6_addr) { host += $0 } }
            bytes.writeBytes(host + repeatElement(0, count: 16 - host.count))
        }
        bytes.writeMultipleIntegers(loopbackIndex, UInt64.max, endianness: .host)
        return bytes
    }
}
