import Synchronization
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

    /// The nodes older than version 0.5.0, which transfer one blob per request.
    private let olderNodes = NodeNames()

    private final class NodeNames: Sendable {
        let all = Mutex<Set<String>>([])
    }

    /// How many blobs are requested concurrently from a node without batch routes.
    private static let singleReadsMax = 6
    /// How long a node may take to store one blob, on a slow link that others share.
    private static let blobWait: Duration = .seconds(300)
    /// How long a node may take to check and sync a whole tree.
    static let treeWait: Duration = .seconds(3_600)

    /// Makes a blob client that sends its requests through `connection`.
    package init(_ connection: Connection) { self.connection = connection }

    /// Checks that the node is there and can store files; returns the nodes' architectures, if it
    /// tells them.
    @discardableResult
    package func checkSupport() async throws -> [Architecture] {
        do {
            return try await probe(software: nil).architectures?.compactMap { Architecture($0) }
                ?? []
        } catch let error as ServerError where [404, 405].contains(error.status) {
            throw InvalidInput(connection.upgradeAdvice(for: "transfer files"))
        }
    }

    /// Why the cluster cannot run a task with the same paths and home folder as on the submitter's
    /// machine; `nil` if it can.
    package func homeRefusal() async throws -> String? {
        do {
            try await probe(software: nil, home: true)
            return nil
        } catch let error as ServerError where [400, 404, 405, 409].contains(error.status) {
            return "some nodes run a version before 0.6.0"
        }
    }

    /// Why the cluster cannot run tasks with installed folders; `nil` if it can.
    package func softwareRefusal() async throws -> String? {
        do {
            try await probe(software: true)
            return nil
        } catch let error as ServerError where [400, 404, 405].contains(error.status) {
            return connection.upgradeAdvice(for: "mount installed folders")
        } catch let error as ServerError where error.status == 409 {
            return error.message
        }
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

    /// Whether to use the batch routes: true until the node turns out to lack them.
    package var takesBatches: Bool { olderNodes.all.withLock { !$0.contains(connection.name) } }

    /// Uploads blobs to the node; their total size must not exceed the maximum size of a single
    /// blob.
    package func put(_ blobs: [BlobBatch.Blob]) async throws {
        if blobs.count > 1, takesBatches {
            let body = ByteBuffer(bytes: blobs.flatMap { BlobBatch.header(of: $0) + $0.bytes })
            do {
                return try await repeating {
                    _ = try await connection.upload(
                        .POST, APIPaths.blobs, .bytes(body), timeout: Self.blobWait)
                }
            } catch let error as ServerError where noteOlderNode(error) {}
        }
        for blob in blobs { try await put(blob.bytes, as: blob.digest) }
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
                    try await takesBatches ? readBatch(&rest, take) : readEach(&rest, take)
                } catch let error as ServerError where noteOlderNode(error) {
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

    private func readEach(
        _ rest: inout ArraySlice<TreeBlob>, _ take: ([UInt8]) async throws -> Void
    ) async throws {
        var reads: [Task<[UInt8], any Error>] = []
        defer { for read in reads { read.cancel() } }
        while !rest.isEmpty {
            for blob in rest.prefix(Self.singleReadsMax).dropFirst(reads.count) {
                reads.append(
                    Task {
                        do { return try await readOnce(blob) } catch is ServerError { return [] }
                    })
            }
            try await take(reads.removeFirst().value)
            rest.removeFirst()
        }
    }

    private func noteOlderNode(_ error: ServerError) -> Bool {
        guard [404, 405].contains(error.status) else { return false }
        olderNodes.all.withLock { _ = $0.insert(connection.name) }
        return true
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

    /// Probes the node with an empty blob query; fails at once if the connection is refused.
    @discardableResult
    private func probe(software: Bool?, home: Bool? = nil) async throws -> BlobList {
        do {
            return try await askMissing([], software: software, home: home)
        } catch let error where error.isPassing && (error as? Unreachable)?.isRefused != true {
            return try await repeating { try await askMissing([], software: software, home: home) }
        }
    }

    private func askMissing(_ digests: [String], software: Bool? = nil, home: Bool? = nil)
        async throws -> BlobList
    {
        try await connection.call(
            .POST, APIPaths.missingBlobs,
            BlobList(digests: digests, software: software, home: home),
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
