package import NIOCore

/// A blob connection that now carries one forwarded TCP connection.
///
/// It still closes when its peer stops being a member.
package struct ForwardLink: Sendable {
    let socket: BlobSocket

    /// The connection, inside TLS.
    package var channel: any NIOCore.Channel { socket.channel }

    /// Passes buffered and future bytes to `handler`; call on the channel's event loop.
    ///
    /// - Throws: When the connection is closed.
    package func handOver(to handler: any ChannelHandler) throws {
        let pipeline = channel.pipeline.syncOperations
        let context = try pipeline.context(handler: socket)
        try pipeline.addHandler(handler)
        socket.passOn(from: context)
    }
}
