import Cluster
import ControlAPI
import Hummingbird
import Model
import Runner

/// The API routes for images.
struct ImageController: Sendable {
    private let driver: NodeDriver
    /// The registry for short image names.
    private let defaultRegistry: RegistryHost
    private let store: ImageStore
    private let pruner: ImagePruner

    init(_ driver: NodeDriver, _ defaultRegistry: RegistryHost) {
        (self.driver, self.defaultRegistry) = (driver, defaultRegistry)
        (store, pruner) = (driver.images.store, ImagePruner(service: driver.images, driver: driver))
    }

    func prune(_ context: APIContext) async throws -> Response {
        let removal = try await imageWork { try await pruner.prune(limitBytes: 0) }
        context.audit.note([("count", "\(removal.images.count)")])
        return try .json(
            PruneReply(
                removed: removal.images.map(\.description),
                bytes: removal.sizeBytesBefore - removal.sizeBytesAfter))
    }

    // MARK: Names

    func list(_: APIContext) async throws -> Response {
        let names = try await driver.read { $0.imageNames.map { ($0.name, $0.entry) } }
        let here = try await imageWork { try await store.list() }
        let complete = Set(here.filter(\.isComplete).map(\.digest))
        return try .json(
            names.compactMap { name, entry in
                entry.digest.map { ImageView(name, $0, entry, isHere: complete.contains($0)) }
            })
    }

    func lookUp(_ context: APIContext) async throws -> Response {
        let name = try name(in: context)
        let entry = try await driver.read { $0.image(named: name) }
        var lookup = ImageLookup(
            digest: entry?.digest?.description,
            registry: RegistryHost(of: name, default: defaultRegistry).description)
        lookup.arch = entry?.architecture.description
        return try .json(lookup)
    }

    private func name(in context: APIContext) throws -> ImageName {
        let text = context.query.get("name") ?? ""
        let name = try Self.name(text)
        context.audit.note([("image", "\(name)")])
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

    /// Rejects a change to another user's image name early; the core checks again later.
    private func authorize(changing name: ImageName, by caller: Caller) async throws {
        let refusal = try await driver.read { $0.refusal(ofChanging: name, by: caller.author) }
        if let refusal { throw AccessDenied.forbidden(refusal.message) }
    }

    func removeName(_ context: APIContext) async throws -> Response {
        let name = try name(in: context)
        try await authorize(changing: name, by: context.caller)
        try await driver.ask(
            .nameImage(name, nil, sizeBytes: 0, by: context.caller.author), audit: context.audit)
        for spelling in name.spellings { try await imageWork { try await pruner.forget(spelling) } }
        return .accepted
    }

    // MARK: New images

    func importImage(_ context: APIContext) async throws -> Response {
        let name = try name(in: context)
        guard name.digest == nil else { throw Self.digestIsNoName }
        try await authorize(changing: name, by: context.caller)
        let kinds = try await architectures(for: name)
        let isPublished = try context.query.flag("publish_private")
        let pieces = context.request.body.map { Array($0.readableBytesView) }
        let image = try await imageWork {
            try await store.withUpload(
                of: pieces, sizeBytesMax: UInt64(APIPaths.importSizeBytesMax)
            ) { path in
                try await store.import(path, as: name, for: kinds, refusesPrivate: !isPublished)
            }
        }
        return try .json(try await announce(image, as: name, context), status: .created)
    }

    /// The architectures that a new image may have, best first; a name keeps its own if it can.
    private func architectures(for name: ImageName, asked: String? = nil) async throws
        -> [Architecture]
    {
        if let asked {
            guard let kind = Architecture(asked) else {
                throw InvalidInput(field: "arch", "\(asked) is not valid; use x86_64 or aarch64")
            }
            return [kind]
        }
        let (offered, former) = try await driver.read {
            ($0.architectures, $0.image(named: name)?.architecture)
        }
        let first = [former ?? .current].filter(offered.contains)
        return first + offered.filter { !first.contains($0) }
    }

    /// The error for naming an image `NAME@DIGEST`, which only registry pulls may use.
    private static let digestIsNoName = InvalidInput(
        "name: a digest cannot be assigned to an image; use NAME or NAME:TAG")

    func pull(_ context: APIContext) async throws -> Response {
        let body: PullRequest = try await context.decode()
        guard let reference = RegistryReference(body.reference) else {
            throw InvalidInput(
                "reference: \(body.reference) is not a valid image reference; use "
                    + "[HOST[:PORT]/]PATH[:TAG][@DIGEST]")
        }
        let name = try body.name.map(Self.name) ?? reference.name
        context.audit.note([("source", "\(reference.name)"), ("image", "\(name)")])
        guard name.digest == nil || name.digest == reference.name.digest else {
            throw Self.digestIsNoName
        }
        try await authorize(changing: name, by: context.caller)
        let kinds = try await architectures(for: name, asked: body.arch)
        var access = RegistryAccess()
        access.credentials = body.credentials
        access.authority = body.authority
        access.defaultRegistry = defaultRegistry
        let pull = { @Sendable [access] (monitor: PullMonitor) async throws -> ImageView in
            let image = try await imageWork {
                try await store.pull(
                    reference, access: access, as: name, for: kinds, monitor: monitor)
            }
            return try await announce(image, as: name, context)
        }
        guard context.request.acceptsFrames else {
            return try .json(try await pull(PullMonitor()), status: .created)
        }
        context.audit.continues()
        return Self.progress { monitor in
            try await context.audit.recording { try await pull(monitor) }
        }
    }

    /// Streams a pull's progress; a client disconnect cancels the pull.
    private static func progress(
        of pull: @escaping @Sendable (PullMonitor) async throws -> ImageView
    ) -> Response {
        let stream = ProgressStream<PullFrame>(interval: .seconds(1)) { report in
            let monitor = PullMonitor { report(frame(of: $0)) }
            do {
                return try await withTaskCancellationHandler {
                    PullFrame(image: try await pull(monitor))
                } onCancel: {
                    monitor.cancel()
                }
            } catch {
                let refusal = Refusal(ending: error)
                let body = ErrorBody(
                    code: APIMiddleware.word(for: refusal.code), message: refusal.message)
                return PullFrame(error: body.error)
            }
        }
        return stream.response
    }

    private static func frame(of event: PullMonitor.Event) -> PullFrame {
        switch event {
        case .progress(let done, let total): PullFrame(bytes: done, total: total)
        case .retry(let number, let count, let cause):
            PullFrame(notice: "\(cause); retry \(number) of \(count)")
        }
    }

    /// Publishes the name of a fully stored image, and waits for a second copy.
    private func announce(_ image: ImageDigest, as name: ImageName, _ context: APIContext)
        async throws -> ImageView
    {
        // Pin the image: until it is named, it could be pruned.
        try await imageWork { try await store.hold(image) }
        defer { store.letGo(image) }
        let here = try await imageWork { try await store.list() }
        let sizeBytes = here.first { $0.digest == image }?.sizeBytes ?? 0
        let kind = try await imageWork { try await store.architecture(of: image) }
        try await driver.ask(
            .nameImage(
                name, image, sizeBytes: sizeBytes, by: context.caller.author, architecture: kind),
            audit: context.audit)
        let entry = try await driver.read { $0.image(named: name) }
        guard let entry, let digest = entry.digest,
            case .imageCopies(let copies) = try await driver.ask(
                .copyImage(name), audit: context.audit)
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

    /// Runs a store operation, converting its errors to API refusals.
    private func imageWork<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as ImageError {
            throw Refusal(Self.code(of: error), error.description)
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

extension Caller {
    fileprivate var author: CatalogAuthor { CatalogAuthor(name: name, isRestricted: isRestricted) }
}

extension ImageView {
    init(_ name: ImageName, _ digest: ImageDigest, _ entry: ImageEntry, isHere: Bool) {
        self.init(
            name: "\(name)", digest: "\(digest)", size: entry.sizeBytes, node: "\(entry.node)",
            named: Quantities.text(WallTime(milliseconds: Int64(clamping: entry.stamp))),
            present: isHere)
        (owner, arch) = (entry.owner, entry.architecture.description)
    }
}
