import Cluster
import ControlAPI
import FileTrees
import Hummingbird
import Model
import Runner

/// The data sets: their names, versions and copies; their files travel as any other tree.
struct DataController: Sendable {
    private let driver: NodeDriver
    private let access: FileAccess

    init(_ driver: NodeDriver, _ access: FileAccess) {
        (self.driver, self.access) = (driver, access)
    }

    func list(_ context: APIContext) async throws -> Response {
        let name = context.query.get("name")
        let versions = try await driver.read { $0.dataSets.kept(at: NodeDriver.wallTime) }
        return try .json(try await views(of: versions.filter { $0.name == name ?? $0.name }))
    }

    func check(_ context: APIContext) async throws -> Response {
        let (name, author) = (try await changeableName(in: context), context.caller.dataAuthor)
        let body: DataCheck = try await context.decode()
        let current = try await driver.read { node in
            Result { () throws(Refusal) -> DataVersion? in
                try node.dataSets.checkPut(of: name, by: author, at: NodeDriver.wallTime)
                return node.dataSets.current(name)
            }
        }.get()
        var plan = DataPlanView(copies: 1, current: current?.tree.digest.short, notices: [])
        guard let sizeBytes = body.sizeBytes else {
            // All users may read a data set's current version, so let the caller reuse its blobs.
            if let current {
                try? await access.grantBlobs(of: current.tree.digest, to: context.caller)
            }
            return try .json(plan)
        }
        // The core's last reading may be from the middle of an interrupted upload.
        if let event = driver.blobs.diskEvent { driver.report(event) }
        guard case .stores(let stores) = try await driver.ask(.stores, audit: nil) else {
            throw Refusal(.unavailable, "the nodes did not say how much room they have; try again")
        }
        let (own, names) = try await driver.read { ($0.id, $0.memberNames) }
        let room = DataRoom(stores, own: own, names: names)
        let store = driver.blobs.store
        // The client does not know of the blobs of a file whose upload it has not finished.
        let keptBytes = min(try await store.perform { store.keptBytes(ofUpload: name) }, sizeBytes)
        (plan.copies, plan.notices) = try room.check(
            sizeBytes: sizeBytes, newBytes: min(body.newBytes ?? .max, sizeBytes - keptBytes),
            formerBytes: current?.tree.sizeBytes ?? 0)
        if keptBytes > 0 {
            plan.notices.append(
                "resuming an interrupted put; what the node has of it may be read again, but is not sent"
            )
        }
        try await store.perform { store.uploads.begin(name) }
        store.space.expectData(sizeBytes)
        return try .json(plan)
    }

    func put(_ context: APIContext) async throws -> Response {
        let name = try await changeableName(in: context)
        let view: TreeView = try await context.decode()
        let (tree, store) = (try view.tree(), driver.blobs.store)
        try await access.authorize(tree: tree.digest, for: context.caller)
        guard let manifest = await store.manifest(of: tree.digest), manifest.tree == tree else {
            throw Refusal(
                .notFound,
                "this node has no tree \(tree.digest.short) of that size; upload it again")
        }
        let sketch =
            tree.sizeBytes < TreeSketch.sizeBytesMin ? nil : await store.sketch(of: tree.digest)
        let change = DataChange(
            name, .put(tree, samples: sketch?.samples ?? []), by: context.caller.dataAuthor)
        try await driver.ask(.changeData(change), audit: context.audit)
        try await store.perform { store.uploads.end(name) }
        let version = try await driver.read { node in
            Result { () throws(Refusal) in
                try node.dataSets.find(name, version: tree.digest.hex, at: NodeDriver.wallTime)
            }
        }.get()
        return try .json(try await views(of: [version])[0])
    }

    func remove(_ context: APIContext) async throws -> Response {
        let version = context.query.get("version")
        let name = try await changeableName(in: context)
        if let version { _ = try DataMount.parts(of: "\(name)@\(version)") }
        let change = DataChange(name, .remove(version: version), by: context.caller.dataAuthor)
        try await driver.ask(.changeData(change), audit: context.audit)
        return Response(status: .noContent)
    }

    /// The name of the data set to change; refuses another user's set early, as the core would later.
    private func changeableName(in context: APIContext) async throws -> String {
        guard try DataMount.parts(of: context.id).name == context.id else {
            throw InvalidInput("id: expected only the name of a data set, got \(context.id)")
        }
        let (name, caller) = (context.id, context.caller)
        let owners = try await driver.read { node in
            node.dataSets.kept(at: NodeDriver.wallTime).filter { $0.name == name }.map(\.owner)
        }
        if caller.role != .admin, let owner = owners.first, !owners.contains(caller.name) {
            throw AccessDenied.forbidden(
                "the data set \(name) belongs to \(owner), and only its owner or an admin may "
                    + "change it; use it as it is, or choose another name")
        }
        return name
    }

    /// The API views of data set versions; asks all reachable nodes which versions they store.
    private func views(of versions: [DataVersion]) async throws -> [DataView] {
        let names = Dictionary(try await driver.read { $0.memberNames.map { ($0.id, $0.name) } }) {
            $1
        }
        var holders: [BlobDigest: [NodeID]] = [:]
        var rest = Set(versions.map(\.tree.digest)).sorted()[...]
        while !rest.isEmpty {
            let trees = Array(rest.prefix(BlobMessage.treesMax))
            rest = rest.dropFirst(trees.count)
            guard case .allHolders(let found) = try await driver.ask(.listCopies(trees), audit: nil)
            else { throw Refusal(.unavailable, "the copies were not found; try again") }
            holders.merge(zip(trees, found)) { $1 }
        }
        return versions.map { version in
            DataView(
                name: version.name, version: version.tree.digest.short,
                state: version.ending.map { $0 == .displaced ? "displaced" : "replaced" }
                    ?? "current",
                tree: TreeView(version.tree), owner: version.owner, created: "\(version.created)",
                keptUntil: version.keptUntil?.description,
                nodes: (holders[version.tree.digest] ?? []).map { names[$0] ?? "\($0)" }.sorted())
        }
    }
}

extension Caller {
    fileprivate var dataAuthor: CatalogAuthor {
        CatalogAuthor(name: name, isRestricted: role != .admin)
    }
}
