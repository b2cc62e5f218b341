import Cluster
import ControlAPI
import FileTrees
import HTTPTypes
import Hummingbird
import Model
import Runner

/// The files of tasks: uploads, copies on other nodes, snapshots and downloads.
extension APIServer {
    static let fileRoutes = [
        APIRoute(.post, APIPaths.missingBlobs, .create) { server, request, _ in
            try await server.missingBlobs(request)
        },
        APIRoute(.put, APIPaths.blobs + "/{id}", .create) { try await $0.putBlob($1, $2) },
        APIRoute(.get, APIPaths.blobs + "/{id}", .everyRole) { try await $0.getBlob($1, $2) },
        APIRoute(.post, APIPaths.trees, .create) { server, request, _ in
            try await server.commitTree(request)
        },
        APIRoute(.post, APIPaths.trees + "/{id}/copies", .create) { try await $0.copyTree($1, $2) },
        APIRoute(.post, APIPaths.task("{id}") + "/snapshot", .changeOwnTask) {
            try await $0.snapshot($1, $2)
        },
    ]

    /// How often the progress of a copy is written.
    private static let copyProgressInterval: Duration = .milliseconds(250)

    // MARK: Uploads

    private func missingBlobs(_ request: Request) async throws -> Response {
        let list: BlobList = try await decode(request)
        guard list.digests.count <= BlobList.countMax else {
            throw InvalidInput(
                "digests: a request may have at most \(BlobList.countMax); split the list")
        }
        let digests = try list.digests.map { try APIServer.digest($0, in: "digests") }
        // Every upload begins here, so nothing is sent for a task that would be refused.
        if let refusal = try await driver.read({ $0.filesRefusal }) { throw refusal }
        // A user must not learn what others have stored.
        let usable = digests.filter(mayUse(blob:))
        let present = Set(usable).subtracting(await driver.blobs.store.missing(usable))
        let missing = digests.filter { !present.contains($0) }
        return try json(BlobList(digests: missing.map(\.description)))
    }

    private func putBlob(_ request: Request, _ id: String) async throws -> Response {
        let digest = try APIServer.digest(inPath: id)
        try await blobBodies.receive(request, on: connection) { bytes in
            try await blobWork { try await $0.put(bytes, as: digest) }
        }
        grant(.blob, digest)
        return Response(status: .noContent)
    }

    private func commitTree(_ request: Request) async throws -> Response {
        let view: TreeView = try await decode(request)
        let tree = try view.tree()
        try await blobWork { try await $0.commit(tree) { mayUse(blob: $0) } }
        grant(.tree, tree.digest)
        return try json(TreeView(tree), status: .created)
    }

    private func copyTree(_ request: Request, _ id: String) async throws -> Response {
        let tree = try APIServer.digest(inPath: id)
        let body: TreeCopyRequest = try await decode(request)
        let ack = try ackLevel(body.ack)
        guard try await mayUse(tree: tree) else { throw foreign(tree) }
        guard await driver.blobs.store.has(tree: tree) else {
            throw Refusal(.notFound, "tree \(tree.short) is not on this node; upload it again")
        }
        let sentBefore = driver.blobs.sentBytes(of: tree)
        let progress = { @Sendable in
            TreeCopyProgress(bytes: max(driver.blobs.sentBytes(of: tree), sentBefore) - sentBefore)
        }
        return ProgressStream(interval: APIServer.copyProgressInterval, poll: progress) { _ in
            do {
                guard case .treeCopies(let copies) = try await ask(.copyTree(tree, ack: ack)) else {
                    throw Refusal(.unavailable, "the copies were not confirmed; try again")
                }
                return TreeCopyProgress(bytes: progress().bytes, copies: copies)
            } catch {
                return TreeCopyProgress(
                    bytes: progress().bytes, error: Refusal(ending: error).message)
            }
        }.response
    }

    // MARK: Downloads

    private func getBlob(_ request: Request, _ id: String) async throws -> Response {
        let digest = try APIServer.digest(inPath: id)
        let tree = try APIServer.digest(request.uri.queryParameters.get("tree") ?? "", in: "tree")
        return try await blobBodies.response(on: connection) {
            try await authorizeReading(digest, of: tree)
            return try await blob(digest, of: tree)
        }
    }

    /// One blob of a tree, from this node's store or from a node that has it.
    func blob(_ digest: BlobDigest, of tree: BlobDigest) async throws -> [UInt8] {
        if await driver.blobs.store.has(tree: tree) {
            do throws(BlobError) {
                return try await driver.blobs.store.get(digest, of: tree)
            } catch {
                // A tree that is still here is whole, so no other node has more of it.
                if await driver.blobs.store.has(tree: tree), error.code != .corrupt {
                    throw Refusal(APIServer.code(ofBlobError: error), error.description)
                }
            }
        }
        return try await relay.blob(digest, of: tree)
    }

    private func snapshot(_ request: Request, _ fragment: String) async throws -> Response {
        let body: SnapshotRequest = try await decode(request)
        let path: TreePath?
        do {
            path = try body.path.map { try TreePath($0) }
        } catch {
            throw InvalidInput("path: \(error)")
        }
        let id = try await container(fragment, for: .snapshot)
        guard case .snapshot(let tree) = try await ask(.snapshot(id, path: path?.description))
        else { throw Refusal(.unavailable, "the snapshot request got no response; try again") }
        grant(.tree, tree.digest)
        return try json(TreeView(tree))
    }

    /// Whether no reachable node stores a tree; `nil` when the cluster could not be asked.
    func isLost(_ tree: BlobDigest) async -> Bool? {
        if await driver.blobs.store.has(tree: tree) { return false }
        return try? await !relay.hasHolder(of: tree)
    }

    // MARK: Helpers

    static func digest(inPath id: String) throws -> BlobDigest {
        // Many HTTP libraries escape the colon.
        try digest(id.replacing("%3A", with: ":").replacing("%3a", with: ":"), in: "id")
    }

    private static func digest(_ text: String, in field: String) throws -> BlobDigest {
        guard let digest = BlobDigest(text) else {
            throw InvalidInput(
                "\(field): expected sha256: and 64 lower-case hexadecimal digits, got "
                    + "'\(String(decoding: text.utf8.prefix(80), as: UTF8.self))'")
        }
        return digest
    }

    /// Works on the blob store; its errors become the API's.
    private func blobWork(_ body: (BlobStore) async throws -> Void) async throws {
        do {
            try await body(driver.blobs.store)
        } catch let error as BlobError {
            throw Refusal(APIServer.code(ofBlobError: error), error.description)
        }
    }

    private static func code(ofBlobError error: BlobError) -> Refusal.Code {
        switch error.code {
        case .notFound: .notFound
        case .incomplete: .conflict
        case .noSpace, .failed: .storage
        case .busy: .overloaded
        case .unreachable, .timedOut: .unavailable
        default: .invalid
        }
    }
}
