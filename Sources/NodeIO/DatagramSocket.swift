import Glibc
import Model
import NIOCore
import NIOPosix

/// A UDP socket that NIO reads from, while sends go straight to the kernel.
///
/// A failed send loses only that datagram. NIO would close the socket on most send errors: a
/// briefly missing route, a firewall rule, or an address of the wrong family or without a port.
/// Nothing is queued: a datagram that does not fit in the kernel's buffer is dropped too.
struct DatagramSocket {
    /// The NIO channel that reads from the socket, and closes it.
    private let channel: any NIOCore.Channel
    /// The channel's descriptor; its number may be reused once the channel has closed.
    private let descriptor: CInt
    private let isIPv6: Bool

    /// The send and receive buffer size; the system's limit may be lower.
    private static let bufferSizeBytesMax: ChannelOptions.Types.SocketOption.Value = 4 << 20
    /// The longest datagram that is read whole.
    private static let readSizeBytesMax = 2_048

    /// Opens a socket; datagrams are delivered on the event loop.
    ///
    /// - Throws: `IOError` when the address can't be bound; nothing stays open.
    static func open(
        on bind: PeerAddress, loop: any EventLoop,
        deliver: @escaping @Sendable ([UInt8], PeerAddress) -> Void
    ) async throws -> DatagramSocket {
        let descriptor = try bound(to: bind)
        let channel = try await DatagramBootstrap(group: loop)
            .channelOption(.socketOption(.so_rcvbuf), value: bufferSizeBytesMax)
            .channelOption(.socketOption(.so_sndbuf), value: bufferSizeBytesMax)
            .channelOption(
                .recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: readSizeBytesMax)
            )
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(DatagramReader(deliver: deliver))
                }
            }
            .withBoundSocket(descriptor).get()
        return DatagramSocket(
            channel: channel, descriptor: descriptor, isIPv6: bind.ip.count == 16)
    }

    /// Binds a socket; the IPv6 wildcard also accepts IPv4, whatever the system default.
    private static func bound(to bind: PeerAddress) throws -> CInt {
        let address = try SocketAddress(bind)
        let kind = SOCK_DGRAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
        let isIPv6 = bind.ip.count == 16
        let descriptor = socket(isIPv6 ? AF_INET6 : AF_INET, CInt(kind), 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        if isIPv6 {
            var takesIPv6Alone: CInt = 0
            setsockopt(
                descriptor, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &takesIPv6Alone,
                socklen_t(MemoryLayout<CInt>.size))
        }
        guard address.withSockAddr({ Glibc.bind(descriptor, $0, socklen_t($1)) }) == 0 else {
            let error = IOError(errnoCode: errno, reason: "bind")
            Glibc.close(descriptor)
            throw error
        }
        return descriptor
    }

    /// Sends or drops a datagram; call on the event loop, so the channel can't close meanwhile.
    func send(_ bytes: [UInt8], to peer: PeerAddress) {
        channel.eventLoop.preconditionInEventLoop()
        guard channel.isActive, let target = try? SocketAddress(isIPv6 ? peer.mapped : peer)
        else { return }
        let flags = CInt(MSG_DONTWAIT | MSG_NOSIGNAL)
        _ = target.withSockAddr {
            sendto(descriptor, bytes, bytes.count, flags, $0, socklen_t($1))
        }
    }

    func close() async throws {
        try await channel.close()
    }
}
