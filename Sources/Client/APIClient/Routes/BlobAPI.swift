import Foundation
import AsyncHTTPClient
import ControlAPI
package import FileTrees
package import Model
import NIOCore
import NIOHTTP1

/// A node's routes for blobs and trees.
///
/// Every request can be repeated safely, and is repeated while the daemon restarts or is busy.
package struct BlobAPI: Sendable {
    /// The connection to the node.
    package let connection: Connection
    /// How long one request is retried.
    package var absenceMax = Outage.lengthMax

    /// How long a node may take to store one blob, on a slow link that others share.
    private static let blobWait: Duration = .seconds(300)
    /// How long a node may take to check and sync a whole tree.
    static let treeWait: Duration = .seconds(3_600)

    /// Makes a blob client that sends its requests through `connection`.
    package init(_ connection: Connection) { self.connection = connection }

    /// The architectures of the nodes that run tasks; fails at once if the connection is refused.
    @discardableResult
    package func architectures() async throws -> [Architecture] {
        let reply: BlobList
        do {
            reply = try await askMissing([])
        } catch let error where error.isPassing && (error as? Unreachable)?.isRefused != true {
            reply = try await repeating { try await askMissing([]) }
        }
        return (reply.architectures ?? []).compactMap { Architecture($0) }
    }

    /// The digests in `digests` that the node lacks.
    package func missing(of digests: [BlobDigest]) async throws -> Set<BlobDigest> {
        var missing: Set<BlobDigest> = []
        for start in stride(from: 0, to: digests.count, by: BlobList.countMax) {
            let batch = digests[start...].prefix(BlobList.countMax).map(\.description)
            let reply = try await repeating { try await askMissing(batch) }
            missing.formUnion(reply.digests.compactMap { BlobDigest($0) })
        }
        return missing
    }

    /// Uploads blobs to the node; their total size must not exceed the maximum size of a single
    /// blob.
    package func put(_ blobs: [BlobBatch.Blob]) async throws {
        guard blobs.count > 1 else {
            for blob in blobs { try await put(blob.bytes, as: blob.digest) }
            return
        }
        let body = ByteBuffer(bytes: blobs.flatMap { BlobBatch.header(of: $0) + $0.bytes })
        try await repeating {
            _ = try await connection.upload(
                .POST, APIPaths.blobs, .bytes(body), timeout: Self.blobWait)
        }
    }

    /// Downloads up to `BlobBatch.countMax` blobs in order without verifying them, and resumes
    /// after disconnects.
    ///
    /// An unreadable blob is passed to `take` as empty; call `blob(_:)` to wait for that blob or
    /// get its error.
    package func read(_ blobs: [TreeBlob], take: ([UInt8]) async throws -> Void) async throws {
        var rest = blobs[...]
        while !rest.isEmpty {
            let count = rest.count
            try await repeating {
                do {
                    try await readBatch(&rest, take)
                } catch let error where error.isPassing && rest.count < count {
                    // Some blobs arrived, so restart the outage timer.
                }
            }
        }
    }

    private func readBatch(
        _ rest: inout ArraySlice<TreeBlob>, _ take: ([UInt8]) async throws -> Void
    ) async throws {
        let body = try await connection.stream(APIPaths.readBlobs, posting: rest.flatMap(\.bytes))
        var batch = BlobBatch()
        do {
            for try await part in body {
                for blob in try part.withUnsafeReadableBytes({ try batch.take($0) }) {
                    guard blob.digest == rest.popFirst()?.digest else {
                        throw InvalidInput("the node sent a blob that was not asked for")
                    }
                    try await take(blob.bytes)
                }
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: connection.name, error)
        }
        guard rest.isEmpty else { throw connection.earlyEnd }
    }

    private func put(_ bytes: [UInt8], as digest: BlobDigest) async throws {
        let body = ByteBuffer(bytes: bytes)
        try await repeating {
            _ = try await connection.upload(
                .PUT, "\(APIPaths.blobs)/\(digest)", .bytes(body), timeout: Self.blobWait)
        }
    }

    /// Reads one blob of a tree; the caller verifies it.
    package func blob(_ blob: TreeBlob) async throws -> [UInt8] {
        try await repeating { try await readOnce(blob) }
    }

    private func readOnce(_ blob: TreeBlob) async throws -> [UInt8] {
        let body = try await connection.stream(
            "\(APIPaths.blobs)/\(blob.digest)?tree=\(blob.tree)", accept: "application/octet-stream"
        )
        var bytes: [UInt8] = []
        do {
            for try await chunk in body {
                chunk.withUnsafeReadableBytes { bytes.append(contentsOf: $0) }
                guard bytes.count <= TreeLimits.blobSizeBytesMax else {
                    throw InvalidInput("the node sent more data than a blob can hold")
                }
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: connection.name, error)
        }
        return bytes
    }

    /// Stores a tree whose blobs were already sent to the node.
    ///
    /// - Throws: `ServerError` with status 409 if the node lacks some of them.
    package func store(_ tree: FileTree, isDataSet: Bool = false) async throws {
        try await repeating {
            _ = try await connection.ask(
                .POST, APIPaths.trees + (isDataSet ? "?data=true" : ""), TreeView(tree),
                timeout: BlobAPI.treeWait)
        }
    }

    /// Waits until the reachable nodes have replicated a tree; returns how many nodes store it.
    @discardableResult
    package func copy(_ tree: BlobDigest, ack: String?, progress: (UInt64) -> Void) async throws
        -> Int
    {
        try await repeating {
            let copies = try await connection.readFrames(
                "\(APIPaths.trees)/\(tree)/copies", method: .POST, TreeCopyRequest(ack: ack)
            ) { (lines: [TreeCopyProgress]) -> Int? in
                for line in lines {
                    if let error = line.error { throw InvalidInput(error) }
                    progress(line.bytes)
                    if let copies = line.copies { return copies }
                }
                return nil
            }
            guard let copies else { throw connection.earlyEnd }
            return copies
        }
    }

    private func askMissing(_ digests: [String]) async throws -> BlobList {
        try await connection.call(
            .POST, APIPaths.missingBlobs, BlobList(digests: digests),
            timeout: digests.isEmpty ? Connection.answerWait : BlobAPI.blobWait)
    }

    func repeating<Value>(_ request: () async throws -> Value) async throws -> Value {
        try await Outage.outlast(upTo: absenceMax, whileBusy: true, request)
    }
}

/// Runs blocking `work` on a dedicated thread, so that it cannot stall the async requests that it
/// waits for.
package func onThread<Value: Sendable>(_ work: @escaping @Sendable () throws -> Value) async throws
    -> Value
{
    try await withCheckedThrowingContinuation { continuation in
        Thread.detachNewThread { continuation.resume(with: Result(catching: work)) }
    }
}
