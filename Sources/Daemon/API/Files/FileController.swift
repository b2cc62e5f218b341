import Cluster
import ControlAPI
import FileTrees
import Foundation
import Hummingbird
import Model
import Runner

/// The files of tasks: uploads, copies on other nodes, snapshots, downloads and browsing.
struct FileController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let trees: ClusterTrees
    private let access: FileAccess
    private let bodies: BlobBodies

    /// How often the progress of copying a tree is sent to the client.
    private static let copyProgressInterval: Duration = .milliseconds(250)
    /// The allowed range for the number of folder entries in one reply.
    private static let entryCounts = 1...1_000

    init(
        _ driver: NodeDriver, _ finder: TaskFinder, _ trees: ClusterTrees, _ access: FileAccess,
        _ bodies: BlobBodies
    ) {
        (self.driver, self.finder, self.trees) = (driver, finder, trees)
        (self.access, self.bodies) = (access, bodies)
    }

    // MARK: Uploads

    func missingBlobs(_ context: APIContext) async throws -> Response {
        let list: BlobList = try await context.decode()
        guard list.digests.count <= BlobList.countMax else {
            throw InvalidInput(
                "digests: a request may have at most \(BlobList.countMax); split the list")
        }
        let digests = try list.digests.map { try BlobDigest($0, in: "digests") }
        // Report other users' blobs as missing, so that a user cannot learn what they stored.
        let usable = digests.filter { access.mayUse(blob: $0, context.caller) }
        let present = Set(usable).subtracting(await driver.blobs.store.missing(usable))
        let missing = digests.filter { !present.contains($0) }
        var reply = BlobList(digests: missing.map(\.description))
        if digests.isEmpty {
            reply.architectures = try await driver.read { $0.architectures.map(\.description) }
        }
        return try .json(reply)
    }

    func putBlob(_ context: APIContext) async throws -> Response {
        let digest = try BlobDigest(inPath: context.id)
        try await bodies.receive(context.request, on: context.connection) { bytes in
            try await blobWork { try await $0.put(bytes, as: digest) }
        }
        access.grant(.blob, digest, to: context.caller)
        return Response(status: .noContent)
    }

    func putBlobs(_ context: APIContext) async throws -> Response {
        try await bodies.receive(context.request, on: context.connection) { bytes in
            var batch = BlobBatch()
            guard let blobs = try? bytes.withUnsafeBytes({ try batch.take($0) }),
                batch.isAtBoundary, blobs.count <= BlobBatch.countMax
            else {
                throw InvalidInput(
                    "expected up to \(BlobBatch.countMax) blobs, each after its digest and length; see \(APIPaths.description)"
                )
            }
            for blob in blobs {
                try await blobWork { try await $0.put(blob.bytes, as: blob.digest) }
                access.grant(.blob, blob.digest, to: context.caller)
            }
        }
        return Response(status: .noContent)
    }

    func commitTree(_ context: APIContext) async throws -> Response {
        let view: TreeView = try await context.decode()
        let tree = try view.tree()
        let isData = context.query.get("data") == "true"
        guard
            isData
                || tree.sizeBytes <= TreeLimits.sizeBytesMax
                    && tree.entryCount <= TreeLimits.entryCountMax
        else {
            throw InvalidInput(
                "the tree exceeds the limits of a task's files; store it as a data set")
        }
        try await blobWork { store in
            try await store.commit(tree, for: isData ? .result : .transfer) {
                access.mayUse(blob: $0, context.caller)
            }
        }
        access.grant(.tree, tree.digest, to: context.caller)
        return try .json(TreeView(tree), status: .created)
    }

    func copyTree(_ context: APIContext) async throws -> Response {
        let tree = try BlobDigest(inPath: context.id)
        let body: TreeCopyRequest = try await context.decode()
        let ack = try AckLevel(requested: body.ack)
        try await access.authorize(tree: tree, for: context.caller)
        guard await driver.blobs.store.has(tree: tree) else {
            throw Refusal(.notFound, "tree \(tree.short) is not on this node; upload it again")
        }
        let sentBefore = driver.blobs.sentBytes(of: tree)
        let progress = { @Sendable in
            TreeCopyProgress(bytes: max(driver.blobs.sentBytes(of: tree), sentBefore) - sentBefore)
        }
        return ProgressStream(interval: Self.copyProgressInterval, poll: progress) { _ in
            do {
                let reply = try await driver.ask(.copyTree(tree, ack: ack), audit: context.audit)
                guard case .treeCopies(let copies) = reply else {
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

    func getBlob(_ context: APIContext) async throws -> Response {
        let digest = try BlobDigest(inPath: context.id)
        let tree = try BlobDigest(context.query.get("tree") ?? "", in: "tree")
        return try await bodies.response(on: context.connection) {
            try await read(TreeBlob(digest, of: tree), for: context.caller)
        }
    }

    func getBlobs(_ context: APIContext) async throws -> Response {
        let body = try await context.body(atMost: BlobBatch.countMax * TreeBlob.sizeBytes)
        guard let blobs = body.flatMap(TreeBlob.list) else {
            throw InvalidInput(
                "expected up to \(BlobBatch.countMax) pairs of digests; see \(APIPaths.description)"
            )
        }
        // Authorize before streaming, so that a denial gets its status code and audit entry.
        for tree in Set(blobs.map(\.tree)) {
            try await access.authorize(tree: tree, for: context.caller)
        }
        return bodies.response(of: blobs, on: context.connection) {
            try? await read($0, for: context.caller)
        }
    }

    private func read(_ blob: TreeBlob, for caller: Caller) async throws -> [UInt8] {
        try await access.authorize(blob: blob.digest, of: blob.tree, for: caller)
        return try await trees.blob(blob.digest, of: blob.tree)
    }

    func snapshot(_ context: APIContext) async throws -> Response {
        let body: SnapshotRequest = try await context.decode()
        let path: TreePath?
        do {
            path = try body.path.map { try TreePath($0) }
        } catch {
            throw InvalidInput("path: \(error)")
        }
        let tree: FileTree
        if body.inputs == true {
            tree = try await inputs(of: context)
        } else if body.follow != true, body.lookups != true,
            let kept = try await KeptAttempt(context, number: body.attempt, finder, driver)
        {
            tree = try await trees.borrow(
                kept.container, from: kept.node, path: path?.description, audit: context.audit)
        } else {
            let id = try await finder.container(of: context, for: .snapshot)
            let scope =
                body.lookups == true
                ? .lookups : SnapshotScope(path: path, isFollowed: body.follow == true)
            let snapshot = NodeRequest.snapshot(id, path: scope.text)
            guard case .snapshot(let taken) = try await driver.ask(snapshot, audit: context.audit)
            else { throw Refusal(.unavailable, "the snapshot request got no response; try again") }
            tree = taken
        }
        access.grant(.tree, tree.digest, to: context.caller)
        return try .json(TreeView(tree))
    }

    /// The input files of a task or, for an array member, of its array.
    private func inputs(of context: APIContext) async throws -> FileTree {
        let id = try await finder.resolve(MemberID(context.id)?.array ?? context.id)
        _ = try await finder.subject(of: context)
        guard let tree = try await driver.read({ $0.spec(of: id)?.files?.inputs }) else {
            throw Refusal(.conflict, "no files were sent with task \(id)")
        }
        return tree
    }

    /// Runs `body` on the blob store, converting errors to `Refusal`.
    private func blobWork(_ body: (BlobStore) async throws -> Void) async throws {
        do {
            try await body(driver.blobs.store)
        } catch let error as BlobError {
            throw Refusal(error)
        }
    }

    // MARK: Browsing, for callers that do not read the tree format

    func folder(_ context: APIContext) async throws -> Response {
        try await browse(context) { path, browser in
            let parameters = context.request.formParameters
            let limit = try parameters.number("limit", in: Self.entryCounts) ?? 200
            let after = try parameters.get("after").map(Self.name(inCursor:))
            if !path.isRoot { _ = try await entry(path, .folder, in: &browser) }
            let found = try await browser.entries(in: path, after: after, limit: limit + 1)
            let next = found.count > limit ? Self.cursor(after: found[limit - 1].path.name) : nil
            return try .json(
                FolderView(entries: found.prefix(limit).map(FolderView.Entry.init), next: next))
        }
    }

    /// Serves a file as an untyped attachment: a user's HTML must not run at this origin.
    func file(_ context: APIContext) async throws -> Response {
        try await browse(context) { path, browser in
            let file = try await entry(path, .file, in: &browser)
            var response = bodies.response(
                sizeBytes: Int(file.sizeBytes), on: context.connection, from: browser
            ) { try await $0.nextContent() }
            let name = path.name.map { String(format: "%%%02X", $0) }.joined()
            response.headers[.contentDisposition] = "attachment; filename*=UTF-8''\(name)"
            return response
        }
    }

    private func browse(
        _ context: APIContext, answer: (TreePath, inout TreeBrowser) async throws -> Response
    ) async throws -> Response {
        let tree = try BlobDigest(inPath: context.id)
        try await access.authorize(tree: tree, for: context.caller)
        do {
            let path = try TreePath(context.request.formParameters.get("path") ?? "")
            var browser = try await TreeBrowser(root: tree) { try await trees.blob($0, of: tree) }
            return try await answer(path, &browser)
        } catch let error as FileTreeError {
            guard error.code == .damaged else { throw InvalidInput("path: \(error)") }
            throw Refusal(.storage, "could not read tree \(tree.short): \(error)")
        }
    }

    private func entry(
        _ path: TreePath, _ kind: TreeEntryKind, in browser: inout TreeBrowser
    ) async throws -> TreeEntry {
        guard !path.isRoot else { throw InvalidInput("path: give the path of a \(kind)") }
        guard let entry = try await browser.find(path) else {
            throw Refusal(.notFound, "there is no \(kind) \(path) among these files")
        }
        guard entry.kind == kind else {
            throw Refusal(.conflict, "\(path) is a \(entry.kind), not a \(kind)")
        }
        return entry
    }

    /// A cursor is a name in URL-safe Base64, since a name need not be valid UTF-8.
    private static func cursor(after name: [UInt8]) -> String {
        Data(name).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_")
    }

    private static func name(inCursor text: String) throws -> [UInt8] {
        let data = Data(base64Encoded: text.replacing("-", with: "+").replacing("_", with: "/"))
        guard let data, !data.isEmpty else {
            throw InvalidInput("after: expected the value of next in an earlier reply, got \(text)")
        }
        return Array(data)
    }
}

extension BlobDigest {
    fileprivate init(inPath id: String) throws {
        // Many HTTP libraries escape the colon.
        try self.init(id.replacing("%3A", with: ":").replacing("%3a", with: ":"), in: "id")
    }

    init(_ text: String, in field: String) throws {
        guard let digest = BlobDigest(text) else {
            throw InvalidInput(
                "\(field): expected sha256: and 64 lower-case hexadecimal digits, got "
                    + "'\(String(decoding: text.utf8.prefix(80), as: UTF8.self))'")
        }
        self = digest
    }
}
