import Cluster
import FileTrees
import HTTPTypes
import Hummingbird
import NIOCore
import NodeIO
import Synchronization

/// Transfers blobs to and from clients, under one memory limit for all requests.
final class BlobBodies: Sendable {
    // Uploads and downloads have separate transfer slots, so slow readers never block an upload.
    private let uploads: TransferSlots
    private let downloads: TransferSlots
    private let stallMax: TimeAmount
    private let received = Atomic<UInt64>(0)

    /// How many blobs, of up to 4 MiB, are in memory for each direction.
    static let slotCount = 8
    /// The most transfer slots that one batch download uses to read ahead; it takes only free
    /// slots.
    private static let readsAheadMax = 4
    /// The most uploads waiting for a transfer slot; each buffers one or two socket reads.
    static let uploadsWaitingMax = 48
    /// The most downloads that may wait for a transfer slot.
    static let downloadsWaitingMax = 1_024
    /// How long an upload or download waits for a transfer slot.
    static let waitMax: Duration = .seconds(30)
    /// The size of one socket read or write; roughly the size of the kernel's socket buffer.
    private static let pieceSizeBytes = 256 << 10

    /// Sets up the transfer slots; a stalled transfer is closed after 1 to 2 × `stallMax`.
    init(stallMax: TimeAmount = .seconds(20)) {
        self.stallMax = stallMax
        let busy = Refusal(.overloaded, "this node is busy with other file transfers; try again")
        uploads = TransferSlots(
            count: Self.slotCount, waitersMax: Self.uploadsWaitingMax, waitMax: Self.waitMax,
            refusal: busy)
        downloads = TransferSlots(
            count: Self.slotCount, waitersMax: Self.downloadsWaitingMax, waitMax: Self.waitMax,
            refusal: busy)
    }

    /// How many bytes of blobs clients have uploaded.
    var receivedBytes: UInt64 { received.load(ordering: .relaxed) }

    /// Reads a request's body and passes it to `store`.
    func receive(
        _ request: Request, on connection: (any NIOCore.Channel)?,
        store: ([UInt8]) async throws -> Void
    ) async throws {
        let sizeBytes = request.headers[.contentLength].flatMap { Int($0) } ?? 0
        guard sizeBytes <= TreeLimits.blobSizeBytesMax else { throw Self.tooLarge }
        let slot = try await uploadSlot(for: connection)
        defer { withExtendedLifetime(slot) {} }
        try await store(try await read(request.body, expecting: sizeBytes, on: connection))
    }

    /// A response whose body is the blob that `load` returns.
    func response(
        on connection: (any NIOCore.Channel)?, load: () async throws -> [UInt8]
    ) async throws -> Response {
        let slot = try await downloads.take()
        defer { withExtendedLifetime(slot) {} }
        let bytes = try await load()
        return BlobBodies.response(sizeBytes: bytes.count) { [self] writer in
            defer { withExtendedLifetime(slot) {} }
            try await write(bytes[...], to: &writer, on: connection)
        }
    }

    /// A response whose body is read from `source` blob by blob, until `next` returns `nil`.
    ///
    /// Each blob queues for its own transfer slot, so that a long download does not starve others.
    func response<Source: Sendable>(
        sizeBytes: Int, on connection: (any NIOCore.Channel)?, from source: Source,
        next: @escaping @Sendable (inout Source) async throws -> ArraySlice<UInt8>?
    ) -> Response {
        BlobBodies.response(sizeBytes: sizeBytes) { [self] writer in
            var source = source
            while true {
                let slot = try await downloads.take()
                defer { withExtendedLifetime(slot) {} }
                guard let bytes = try await next(&source) else { return }
                try await write(bytes, to: &writer, on: connection)
            }
        }
    }

    /// A response whose body is a `BlobBatch`; `load` returns `nil` for a blob that cannot be read.
    func response(
        of blobs: [TreeBlob], on connection: (any NIOCore.Channel)?,
        load: @escaping @Sendable (TreeBlob) async -> [UInt8]?
    ) -> Response {
        BlobBodies.response(sizeBytes: nil) { [self] writer in
            var unread = blobs[...]
            var reads: [Task<(bytes: [UInt8], slot: TransferSlots.Slot), Never>] = []
            for blob in blobs {
                // Wait for a transfer slot only when holding none, to avoid deadlock.
                while reads.count < Self.readsAheadMax, let next = unread.first,
                    let slot = reads.isEmpty ? try await downloads.take() : downloads.takeIfFree()
                {
                    unread.removeFirst()
                    reads.append(Task { (await load(next) ?? [], slot) })
                }
                let (bytes, slot) = await reads.removeFirst().value
                defer { withExtendedLifetime(slot) {} }
                let start =
                    BlobBatch.header(of: (blob.digest, bytes))
                    + bytes.prefix(Self.pieceSizeBytes / 2)
                try await write(start[...], to: &writer, on: connection)
                try await write(
                    bytes.dropFirst(Self.pieceSizeBytes / 2), to: &writer, on: connection)
            }
        }
    }

    private static func response(
        sizeBytes: Int?,
        write: @escaping @Sendable (inout any ResponseBodyWriter) async throws -> Void
    ) -> Response {
        let body = ResponseBody(contentLength: sizeBytes) { writer in
            try await write(&writer)
            try await writer.finish(nil)
        }
        return Response(
            status: .ok, headers: [.contentType: "application/octet-stream"], body: body)
    }

    private func write(
        _ bytes: ArraySlice<UInt8>, to writer: inout any ResponseBodyWriter,
        on connection: (any NIOCore.Channel)?
    ) async throws {
        let watchdog = StallWatchdog(closing: connection, after: stallMax)
        defer { watchdog.stop() }
        // Write in small pieces: a write returns as soon as it is queued, so one large write would
        // free the transfer slot before the data is sent.
        for begin in stride(from: bytes.startIndex, to: bytes.endIndex, by: Self.pieceSizeBytes) {
            try await writer.write(ByteBuffer(bytes: bytes[begin...].prefix(Self.pieceSizeBytes)))
            watchdog.advance()
        }
    }

    /// Waits for a transfer slot, leaving the request body in the kernel's buffers meanwhile.
    private func uploadSlot(
        for connection: (any NIOCore.Channel)?
    ) async throws -> TransferSlots.Slot {
        // Allow one read per event loop wake-up: each read's buffer is kept, even while idle.
        connection?.set(.maxMessagesPerRead, value: 1)
        connection?.set(.autoRead, value: false)
        defer { connection?.set(.autoRead, value: true) }
        return try await uploads.take()
    }

    private func read(
        _ body: RequestBody, expecting sizeBytes: Int, on connection: (any NIOCore.Channel)?
    ) async throws -> [UInt8] {
        let watchdog = StallWatchdog(closing: connection, after: stallMax)
        defer { watchdog.stop() }
        // A connection buffers several socket reads, so enlarge them only during this transfer.
        connection?.set(
            .recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: Self.pieceSizeBytes))
        defer {
            connection?.set(.recvAllocator, value: AdaptiveRecvByteBufferAllocator())
        }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(sizeBytes)
        for try await piece in body {
            guard piece.readableBytes <= TreeLimits.blobSizeBytesMax - bytes.count else {
                throw Self.tooLarge
            }
            piece.withUnsafeReadableBytes { bytes.append(contentsOf: $0) }
            received.wrappingAdd(UInt64(piece.readableBytes), ordering: .relaxed)
            watchdog.advance()
        }
        return bytes
    }

    private static var tooLarge: HTTPError {
        HTTPError(
            .contentTooLarge,
            message:
                "the blob is larger than \(TreeLimits.blobSizeBytesMax) bytes; split large files "
                + "into several blobs")
    }
}

extension NIOCore.Channel {
    /// Sets an option without waiting; options apply in order, unless the channel is closed.
    fileprivate func set<Option: ChannelOption>(_ option: Option, value: Option.Value) {
        _ = setOption(option, value: value)
    }
}

/// Closes a connection that makes no progress, so that a suspended client gives up its slot.
private struct StallWatchdog: Sendable {
    private final class Flag: Sendable {
        let isSet = Atomic(false)
    }

    private let advanced = Flag()
    private let timer: RepeatedTask?

    init(closing connection: (any NIOCore.Channel)?, after limit: TimeAmount) {
        timer = connection?.eventLoop.scheduleRepeatedTask(initialDelay: limit, delay: limit) {
            [advanced] timer in
            guard !advanced.isSet.exchange(false, ordering: .relaxed) else { return }
            timer.cancel()
            connection?.close(promise: nil)
        }
    }

    func advance() { advanced.isSet.store(true, ordering: .relaxed) }

    func stop() { timer?.cancel() }
}
