import NIOCore

/// One end of a blob connection, as a byte stream for one async reader.
///
/// It stops reading from the network while the reader lags behind, and closes when the peer stalls
/// or stops being a member. Its state is confined to the channel's event loop.
final class BlobSocket: ChannelDuplexHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private struct Read {
        var bytes: [UInt8]
        let count: Int
        let promise: EventLoopPromise<[UInt8]>
    }

    let channel: any NIOCore.Channel

    private let limits: BlobLimits
    private var received = CircularBuffer<ByteBuffer>()
    /// The memory allocated for `received`, which can exceed its readable bytes.
    private var heldBytes = 0
    private var isReadingPaused = false
    private var pending: Read?
    /// When the pending read or write last made progress, and its timeout; `nil` if none.
    private var wait: (since: NIODeadline, patience: TimeAmount)?
    private var failure: BlobTransferError?
    /// Whether received bytes go to the next handler instead of an async task.
    private var isPassingOn = false

    /// The most bytes that are buffered ahead of the reader.
    private static let heldBytesMax = 256 << 10

    init(_ channel: any NIOCore.Channel, limits: BlobLimits) {
        self.channel = channel
        self.limits = limits
    }

    // MARK: For the task

    /// Reads exactly `count` bytes; fails if no data arrives for `patience` (default `stallTime`).
    func read(_ count: Int, patience: TimeAmount? = nil) async throws -> [UInt8] {
        try await channel.eventLoop.flatSubmit { [self] in
            let promise = channel.eventLoop.makePromise(of: [UInt8].self)
            pending = Read(bytes: [], count: count, promise: promise)
            pending?.bytes.reserveCapacity(count)
            wait = (.now(), patience ?? limits.stallTime)
            serve()
            return promise.futureResult
        }.get()
    }

    /// Writes `buffer`, and waits until the kernel has accepted all its bytes.
    func write(_ buffer: ByteBuffer) async throws {
        try await channel.eventLoop.flatSubmit { [self] in
            wait = (.now(), limits.stallTime)
            return channel.writeAndFlush(buffer).always { [self] _ in wait = nil }
                .flatMapErrorThrowing { [self] _ in throw failure ?? BlobTransferError.closed }
        }.get()
    }

    /// Closes the connection; from any thread.
    func close() { channel.close(promise: nil) }

    // MARK: On the event loop

    /// Periodically checks the connection, and fails it if it stalls or its peer is no member.
    func watch(isMember: @escaping @Sendable () -> EventLoopFuture<Bool>) {
        let loop = channel.eventLoop
        let timer = loop.scheduleRepeatedAsyncTask(
            initialDelay: limits.checkTime, delay: limits.checkTime
        ) { [self] _ in
            if let wait, wait.since + wait.patience < .now() {
                fail(BlobTransferError("the transfer has stalled"))
            }
            return isMember().hop(to: loop).map { [self] isMember in
                if !isMember { fail(BlobTransferError("it is no longer a member")) }
            }
        }
        channel.closeFuture.whenComplete { _ in timer.cancel() }
    }

    /// Forwards all unread and future bytes to the next channel handler.
    func passOn(from context: ChannelHandlerContext) {
        isPassingOn = true
        while let buffer = received.popFirst() { context.fireChannelRead(wrapInboundOut(buffer)) }
        heldBytes = 0
        if isReadingPaused { channel.read() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isPassingOn else { return context.fireChannelRead(data) }
        guard failure == nil else { return }
        let buffer = unwrapInboundIn(data)
        received.append(buffer)
        heldBytes += buffer.storageCapacity
        if pending != nil { wait?.since = .now() }
        serve()
    }

    func read(context: ChannelHandlerContext) {
        // After a failure, keep reading to receive the TLS shutdown.
        isReadingPaused = heldBytes >= BlobSocket.heldBytesMax && failure == nil
        if !isReadingPaused { context.read() }
    }

    func channelInactive(context: ChannelHandlerContext) {
        failure = failure ?? BlobTransferError.closed
        serve()
        context.fireChannelInactive()
    }

    private func fail(_ error: BlobTransferError) {
        guard failure == nil else { return }
        failure = error
        received.removeAll()
        heldBytes = 0
        serve()
        close()
    }

    /// Completes a pending read from the buffer, and resumes socket reads if there is room.
    private func serve() {
        if var read = pending.take() {
            while read.bytes.count < read.count, var buffer = received.popFirst() {
                let count = min(buffer.readableBytes, read.count - read.bytes.count)
                buffer.withUnsafeReadableBytes {
                    read.bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: $0[..<count]))
                }
                buffer.moveReaderIndex(forwardBy: count)
                if buffer.readableBytes > 0 {
                    received.prepend(buffer)
                } else {
                    heldBytes -= buffer.storageCapacity
                }
            }
            if read.bytes.count == read.count {
                wait = nil
                read.promise.succeed(read.bytes)
            } else if let failure {
                read.promise.fail(failure)
            } else {
                pending = read
            }
        }
        if isReadingPaused, heldBytes < BlobSocket.heldBytesMax { channel.read() }
    }
}
