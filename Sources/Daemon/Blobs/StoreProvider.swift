import FileTrees
import Model
import NodeIO
import Runner
import Synchronization

/// Gives peers the blobs of this node's store.
final class StoreProvider: BlobProvider {
    private let images: ImageStore
    private let lent: LentTrees?
    private let traffic: BlobTraffic
    private let tracker: SwarmTracker
    /// The image blobs that are being hashed.
    private let verifying = Mutex<Set<BlobDigest>>([])

    /// How many image blobs are verified at once; excess requests are dropped, and peers resend
    /// them.
    private static let verificationsMax = 2

    /// The payload that peers fetch to test their route to this node: several full-size packets.
    private static let probeBytes = [UInt8](repeating: 0, count: 8 << 10)
    static let probe = BlobRequest(
        .read, BlobDigest(hashing: probeBytes), of: BlobDigest(hashing: []), kind: .tree)

    init(images: ImageStore, lent: LentTrees? = nil, traffic: BlobTraffic, tracker: SwarmTracker) {
        self.lent = lent
        self.tracker = tracker
        self.images = images
        self.traffic = traffic
    }

    func open(_ request: BlobRequest, for peer: NodeID) async throws -> BlobContent? {
        if request.root == TreeNews.root { return await news(for: request, of: peer) }
        if request == Self.probe {
            return BlobContent(sizeBytes: UInt64(Self.probeBytes.count)) {
                Array(Self.probeBytes.prefix($1))
            }
        }
        let store = images.blobs
        if let lent, request.kind == .tree, lent.has(request.root),
            let bytes = try await store.perform({ () throws(BlobError) in
                try lent.blob(request.blob, of: request.root)
            })
        {
            return BlobContent(sizeBytes: UInt64(bytes.count)) {
                Array(bytes.dropFirst(Int($0)).prefix($1))
            }
        }
        let isArriving = await isArriving(request.root)
        let file: BlobFile
        do {
            file = try await store.perform { () throws(BlobError) in
                switch request.kind {
                case .image: try store.open(imageBlob: request.blob)
                case .tree where isArriving: try store.open(arrived: request.blob)
                case .tree: try store.open(request.blob, ofTree: request.root)
                }
            }
        } catch {
            if error.code == .notFound { return nil }
            throw error
        }
        if !isArriving { tracker.note(request.blob, of: request.root) }
        return BlobContent(sizeBytes: file.sizeBytes) { [self] offset, count in
            do throws(BlobError) {
                let bytes = try await store.perform { () throws(BlobError) in
                    try file.read(from: offset, count: count)
                }
                if request.kind == .tree { traffic.noteSent(bytes.count, of: request.root) }
                return bytes
            } catch {
                if error.code == .corrupt { await verify(request) }
                throw error
            }
        }
    }

    private func isArriving(_ tree: BlobDigest) async -> Bool {
        guard tracker.knows(tree) else { return false }
        return await !images.blobs.has(tree: tree)
    }

    private func news(for request: BlobRequest, of peer: NodeID) async -> BlobContent? {
        let isWhole = await images.blobs.has(tree: request.blob)
        guard isWhole || tracker.knows(request.blob), let cursor = UInt32(exactly: request.offset)
        else { return nil }
        let bytes = tracker.news(of: request.blob, isWhole: isWhole, for: peer, since: cursor)
            .encoded
        return BlobContent(sizeBytes: request.offset + UInt64(bytes.count)) {
            Array(bytes.dropFirst(Int($0 - request.offset)).prefix($1))
        }
    }

    func verify(_ request: BlobRequest) async {
        if await isArriving(request.root) {
            return await images.blobs.verify(arrived: request.blob)
        }
        guard request.kind == .image else {
            _ = try? await images.blobs.get(request.blob, of: request.root)
            return
        }
        let isNew = verifying.withLock {
            $0.count < StoreProvider.verificationsMax && $0.insert(request.blob).inserted
        }
        guard isNew else { return }
        Task { [self] in
            try? await images.verify(request.blob)
            verifying.withLock { _ = $0.remove(request.blob) }
        }
    }
}
