import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import Model
import NIOCore
import Runner

/// The images of the cluster, and those of this node.
extension APIServer {
    static let imageRoutes = [
        APIRoute(.get, APIPaths.images, .everyRole) { server, _, _ in try await server.images() },
        APIRoute(.post, APIPaths.images, .create) { server, request, _ in
            try await server.importImage(request)
        },
        APIRoute(.delete, APIPaths.images, .adminOrUser) { server, request, _ in
            try await server.removeName(request)
        },
        APIRoute(.get, APIPaths.images + "/lookup", .everyRole) { server, request, _ in
            try await server.lookUpImage(request)
        },
        APIRoute(.post, APIPaths.images + "/pull", .create) { server, request, _ in
            try await server.pullImage(request)
        },
        APIRoute(.post, APIPaths.images + "/prune", .admin) { server, _, _ in
            let removal = try await server.imageWork { try await $0.prune(limitBytes: 0) }
            server.audit?.note([("count", "\(removal.images.count)")])
            return try server.json(
                PruneReply(
                    removed: removal.images.map(\.description),
                    bytes: removal.sizeBytesBefore - removal.sizeBytesAfter))
        },
    ]

    // MARK: Names

    private func images() async throws -> Response {
        let names = try await driver.read { node in
            node.imageNames.map { ($0.name, $0.entry) }
        }
        let here = try await imageWork { try await $0.service.store.list() }
        let complete = Set(here.filter(\.isComplete).map(\.digest))
        return try json(
            names.compactMap { name, entry in
                entry.digest.map { ImageView(name, $0, entry, isHere: complete.contains($0)) }
            })
    }

    private func lookUpImage(_ request: Request) async throws -> Response {
        let name = try name(in: request)
        let digest = try await driver.read { $0.image(named: name)?.digest }
        return try json(
            ImageLookup(
                digest: digest?.description,
                registry: RegistryHost(of: name, default: defaultRegistry).description))
    }

    private func name(in request: Request) throws -> ImageName {
        let text = request.uri.queryParameters.get("name") ?? ""
        let name = try APIServer.name(text)
        audit?.note([("image", "\(name)")])
        return name
    }

    private static func name(_ text: String) throws -> ImageName {
        guard let name = ImageName(text) else {
            throw InvalidInput(
                "name: \(text.isEmpty ? "''" : text) is not a valid image name; use NAME or "
                    + "NAME:TAG, in lower case")
        }
        return name
    }

    private var author: ImageAuthor {
        ImageAuthor(name: caller.name, isRestricted: caller.isRestricted)
    }

    /// Refuses a user another's name before any work is done; the node checks again at the change.
    private func authorize(changing name: ImageName) async throws {
        let refusal = try await driver.read { [author] in $0.refusal(ofChanging: name, by: author) }
        if let refusal { throw AccessDenied.forbidden(refusal.message) }
    }

    private func removeName(_ request: Request) async throws -> Response {
        let name = try name(in: request)
        try await authorize(changing: name)
        _ = try await ask(.nameImage(name, nil, sizeBytes: 0, by: author))
        for spelling in name.spellings { try await imageWork { try await $0.forget(spelling) } }
        return try json([String: String](), status: .accepted)
    }

    // MARK: New images

    private func importImage(_ request: Request) async throws -> Response {
        let name = try name(in: request)
        guard name.digest == nil else { throw APIServer.digestIsNoName }
        try await authorize(changing: name)
        let store = driver.images.store
        let pieces = request.body.map { Array($0.readableBytesView) }
        let image = try await imageWork { _ in
            try await store.withUpload(
                of: pieces, sizeBytesMax: UInt64(APIPaths.importSizeBytesMax)
            ) { path in
                try await store.import(path, as: name)
            }
        }
        return try json(try await announce(image, as: name), status: .created)
    }

    /// `NAME@DIGEST` must mean what the registry has under that digest, and nothing else.
    private static let digestIsNoName = InvalidInput(
        "name: a digest cannot be assigned to an image; use NAME or NAME:TAG")

    private func pullImage(_ request: Request) async throws -> Response {
        let body: PullRequest = try await decode(request)
        guard let reference = RegistryReference(body.reference) else {
            throw InvalidInput(
                "reference: \(body.reference) is not a valid image reference; use "
                    + "[HOST[:PORT]/]PATH[:TAG][@DIGEST]")
        }
        let name = try body.name.map(APIServer.name) ?? reference.name
        audit?.note([("source", "\(reference.name)"), ("image", "\(name)")])
        guard name.digest == nil || name.digest == reference.name.digest else {
            throw APIServer.digestIsNoName
        }
        try await authorize(changing: name)
        var access = RegistryAccess()
        access.credentials = body.credentials
        access.authority = body.authority
        access.defaultRegistry = defaultRegistry
        let pull = { @Sendable [access] (monitor: PullMonitor) async throws -> ImageView in
            let image = try await imageWork { work in
                try await work.service.store.pull(
                    reference, access: access, as: name, monitor: monitor)
            }
            return try await announce(image, as: name)
        }
        guard request.headers[.accept]?.contains(APIPaths.frames) == true else {
            return try json(try await pull(PullMonitor()), status: .created)
        }
        audit?.continues()
        return PullStream { monitor in try await audited { try await pull(monitor) } }.response
    }

    /// Tells the cluster, once all of the image is on this node's disk, and waits for a second copy.
    private func announce(_ image: ImageDigest, as name: ImageName) async throws -> ImageView {
        // Until then nobody but this request needs it.
        try await imageWork { try await $0.service.store.hold(image) }
        defer { driver.images.store.letGo(image) }
        let here = try await imageWork { try await $0.service.store.list() }
        let sizeBytes = here.first { $0.digest == image }?.sizeBytes ?? 0
        _ = try await ask(.nameImage(name, image, sizeBytes: sizeBytes, by: author))
        let entry = try await driver.read { $0.image(named: name) }
        guard let entry, let digest = entry.digest,
            case .imageCopies(let copies) = try await ask(.copyImage(name))
        else {
            throw Refusal(
                .conflict, "the image name \(name) was removed during this request; try again")
        }
        let wanted = try await driver.read { node in
            min(2, node.nodes(at: NodeDriver.now).count { ![.left, .evicted].contains($0.state) })
        }
        var view = ImageView(name, digest, entry, isHere: true)
        view.copies = copies
        if copies < wanted {
            view.notice =
                "only \(copies) of \(wanted) disks are known to hold the image so far"
        }
        return view
    }

    /// Works on the store; its errors become the API's.
    private func imageWork<Value>(
        _ body: (ImagePruner) async throws -> Value
    ) async throws -> Value {
        do {
            return try await body(ImagePruner(service: driver.images, driver: driver))
        } catch let error as ImageError {
            throw Refusal(APIServer.code(of: error), error.description)
        }
    }

    private static func code(of error: ImageError) -> Refusal.Code {
        switch error.code {
        case .notFound: .notFound
        case .noSpace: .storage
        case .busy: .overloaded
        case .unreachable, .timedOut, .missingProgram, .failed: .unavailable
        default: .invalid
        }
    }
}

extension ImageView {
    init(_ name: ImageName, _ digest: ImageDigest, _ entry: ImageEntry, isHere: Bool) {
        self.init(
            name: "\(name)", digest: "\(digest)", size: entry.sizeBytes, node: "\(entry.node)",
            named: Quantities.text(WallTime(milliseconds: Int64(clamping: entry.stamp))),
            present: isHere)
        owner = entry.owner
    }
}
