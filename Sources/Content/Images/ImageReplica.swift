package import Messaging
package import Model

/// An input event for `ImageReplica`.
package enum ImageEvent {
    /// The reachable peers have changed.
    case peers([NodeID])
    case received([UInt8], from: NodeID)
    case store(ImageStoreEvent)
    /// Name an image in this node's store, or remove a name.
    case name(
        RequestID, ImageName, ImageDigest?, sizeBytes: UInt64, wall: WallTime,
        by: CatalogAuthor? = nil, architecture: Architecture = .amd64)
    /// A client asks to wait until a second node stores this image name and its image.
    case copy(RequestID, ImageName)
    /// A container needs the image here.
    case need(ImageDigest)
    /// The driver has read this much of an image from the current source.
    case progress(ImageDigest, receivedBytes: UInt64)
    /// The driver has finished reading an image from one peer.
    case fetched(ImageDigest, FetchResult)
    /// A disk write of the image catalog has succeeded or failed.
    case persisted(RegisterTicket, isDone: Bool)
    /// `nextDeadline` has passed.
    case deadlineReached
}

/// An effect that `ImageReplica` requests.
package enum ImageEffect {
    /// Send a message to another member; it may be lost.
    case send([UInt8], to: NodeID)
    /// Write to disk.
    case persist([DurableWrite], RegisterTicket)
    /// Do something with the image store.
    case store(ImageStoreCommand)
    /// Have the driver read the image from a peer; answered by `fetched`.
    case fetch(ImageDigest, from: NodeID)
    /// The image is stored on this node.
    case ready(ImageDigest)
    /// The image cannot be fetched now.
    case unavailable(ImageDigest, reason: String)
    /// The change to the image name is on this node's disk.
    case named(RequestID)
    /// The wait for an image's second copy has ended; `copies` nodes store the image and its name.
    case copied(RequestID, copies: Int)
    /// The request to change an image name was refused, or the change could not be written to disk.
    case refused(RequestID, Refusal)
    case dropped(reason: String)
}

/// One node's catalog of image names, and its fetches of images from other nodes.
///
/// An image is stored on the node that gave it a name, on `keepersCount` nodes chosen by its digest
/// (rendezvous hashing: Thaler and Ravishankar 1998), and on any node that needed it.
package struct ImageReplica: Sendable {
    /// This node.
    package let node: NodeID
    var random: SeededGenerator
    private var names: RegisterReplica<ImageCatalog>
    /// The images that the store reported as complete.
    package var complete: Set<ImageDigest> = []
    var fetches = FetchQueue()
    /// Why the last fetch of an image failed, for at most `FetchQueue.countMax` images.
    package var failures: [ImageDigest: String] = [:]
    private var lastWait: UInt64
    private var copyWaits = ImageCopyWaits()
    var nextUpkeep: Instant?

    /// The image names that this node knows.
    package var catalog: ImageCatalog { names.map }
    var peers: [NodeID] { names.peers }

    /// How many nodes keep an image, besides the nodes whose tasks need it.
    static let keepersCount = 2
    /// How often a node checks for missing images that it should store.
    static let upkeepInterval: Duration = .seconds(30)
    /// The delay of the check for missing images after a change.
    static let upkeepDelay: Duration = .seconds(1)

    /// Restores a node's image catalog from disk.
    ///
    /// Unreadable rows are skipped, since other nodes have them.
    package init(node: NodeID, restored: DurableImage, seed: UInt64, at now: Instant) {
        self.node = node
        random = SeededGenerator(seed: seed)
        lastWait = random.next() >> 16
        let rows = restored[.images].compactMap(ImageCatalog.Row.init(stored:))
        names = RegisterReplica(node: node, ImageCatalog(), restored: rows)
        nextUpkeep = now + ImageReplica.upkeepDelay
    }

    /// Handles one event, and passes each effect to `emit` in the order in which to perform them.
    package mutating func handle(_ event: ImageEvent, at now: Instant, emit: (ImageEffect) -> Void)
    {
        switch event {
        case .peers(let peers):
            guard peers != self.peers else { return }
            // Sync image names at once, or a node that does not know an imported image's name might
            // replace that image with a pulled one.
            perform(names.peersChanged(peers), emit: emit)
            expectUpkeep(at: now)
        case .received(let bytes, let peer):
            guard let message = try? ImageMessage(decoding: bytes) else {
                return emit(.dropped(reason: "malformed image message"))
            }
            received(message, from: peer, at: now, emit: emit)
        case .store(let event):
            store(event, emit: emit)
        case .name(let request, let name, let digest, let sizeBytes, let wall, let author, let kind):
            if let refusal = author.flatMap({ catalog.refusal(ofChanging: name, by: $0) }) {
                // Two users may pull the same image at once; the first keeps ownership.
                let isSame = digest != nil && catalog.resolve(name)?.entry.digest == digest
                return emit(isSame ? .named(request) : .refused(request, refusal))
            }
            var entry = ImageEntry(
                digest: digest, sizeBytes: sizeBytes, stamp: UInt64(clamping: wall.milliseconds),
                node: node)
            (entry.owner, entry.architecture) = (author?.name, kind)
            self.name(request, name, entry, at: now, emit: emit)
        case .copy(let request, let name):
            guard let row = catalog.resolve(name) else {
                return emit(.refused(request, .noImage(name)))
            }
            lastWait += 1
            copyWaits.add(ImageCopyWaits.ID(lastWait), for: request, row, at: now, emit: emit)
            copyWaits.poll(peers, at: now, emit: emit)
        case .need(let digest):
            fetch(digest, isNeeded: true, emit: emit)
        case .progress(let digest, let bytes):
            fetches.progress(.image(digest), receivedBytes: bytes)
        case .fetched(let digest, let result):
            fetched(digest, result, emit: emit)
        case .persisted(let ticket, let isDone):
            persisted(ticket, isDone: isDone, emit: emit)
        case .deadlineReached:
            deadlineReached(at: now, emit: emit)
        }
        startTransfers(emit: emit)
        names.planOffer(at: now, using: &random)
    }

    /// The bytes to fetch for a task's image; 0 if it is here, or its name was reassigned.
    package func missingBytes(of rootfs: RootFilesystem) -> UInt64 {
        guard case .image(let name, let digest?) = rootfs, !complete.contains(digest),
            let entry = catalog.resolve(name)?.entry, entry.digest == digest
        else { return 0 }
        return entry.sizeBytes
    }

    /// When to send `.deadlineReached` next.
    package var nextDeadline: Instant? {
        var next = names.nextOffer
        next.bringForward(to: nextUpkeep)
        next.bringForward(to: copyWaits.nextDeadline)
        return next
    }

    private mutating func deadlineReached(at now: Instant, emit: (ImageEffect) -> Void) {
        perform(names.offerIfDue(at: now, using: &random), emit: emit)
        copyWaits.poll(peers, at: now, emit: emit)
        if let due = nextUpkeep, due <= now {
            nextUpkeep = catalog.count > 0 ? now + ImageReplica.upkeepInterval : nil
            perform(names.retryWrites(), emit: emit)
            keep(emit: emit)
        }
    }

    func expected(_ due: Instant) -> Instant { nextUpkeep.map { min($0, due) } ?? due }

    mutating func expectUpkeep(at now: Instant) {
        nextUpkeep = expected(now + ImageReplica.upkeepDelay)
    }

    // MARK: The catalog

    private mutating func name(
        _ request: RequestID, _ name: ImageName, _ entry: ImageEntry, at now: Instant,
        emit: (ImageEffect) -> Void
    ) {
        let (known, digest) = (catalog[name], entry.digest)
        // Update all equivalent spellings of the name: earlier versions look each up separately.
        var spellings = catalog.liveSpellings(of: name)
        if digest != nil, !spellings.contains(name) { spellings.append(name) }
        guard !spellings.isEmpty else { return emit(.refused(request, .noImage(name))) }
        guard digest == nil || known != nil || !catalog.isFull else {
            return emit(
                .refused(
                    request,
                    Refusal(
                        .overloaded,
                        "the cluster has reached its limit of \(ImageCatalog.namesMax) image "
                            + "names, removed ones included; reuse one of them")))
        }
        let rows = spellings.map { name in
            var entry = entry
            entry.stamp = min(
                max(entry.stamp, (catalog[name]?.stamp ?? 0) + 1), ImageEntry.stampMax)
            return ImageCatalog.Row(name: name, entry: entry)
        }
        if let digest {
            complete.insert(digest)
            failures[digest] = nil
        }
        perform(names.write(rows, for: request, using: &random), emit: emit)
        expectUpkeep(at: now)
    }

    private mutating func persisted(
        _ ticket: RegisterTicket, isDone: Bool, emit: (ImageEffect) -> Void
    ) {
        guard let request = names.persisted(ticket, isDone: isDone) else { return }
        emit(
            isDone
                ? .named(request)
                : .refused(
                    request,
                    Refusal(.storage, "could not write the image's name to disk")))
    }

    private mutating func received(
        _ message: ImageMessage, from peer: NodeID, at now: Instant, emit: (ImageEffect) -> Void
    ) {
        switch message {
        case .offer(let fingerprint):
            guard fingerprint != catalog.fingerprint else { return }
            perform(names.tellAll(to: peer, wantsYours: true, at: now), emit: emit)
        case .rows(let rows, let wantsYours), .ownedRows(let rows, let wantsYours):
            learn(rows, from: peer, at: now, emit: emit)
            guard wantsYours else { return }
            perform(names.tellAll(to: peer, wantsYours: false, at: now), emit: emit)
        case .copy(let wait, let row):
            copy(row, for: wait, of: peer, at: now, emit: emit)
        case .copied(let wait, let isDone, let fetchedBytes):
            copyWaits.answered(
                wait, by: peer, isDone: isDone, fetchedBytes: fetchedBytes, at: now, emit: emit)
        }
    }

    /// Stores an image and its name at the request of a peer that waits for a second copy, and
    /// reports progress to that peer.
    private mutating func copy(
        _ row: ImageCatalog.Row, for wait: ImageCopyWaits.ID, of peer: NodeID, at now: Instant,
        emit: (ImageEffect) -> Void
    ) {
        guard let digest = row.entry.digest else { return }
        learn([row], from: peer, at: now, emit: emit)
        let isHere = complete.contains(digest)
        if !isHere { fetch(digest, isNeeded: true, emit: emit) }
        let isSaved = catalog[row.name] != nil && names.isSaved(row.name)
        let answer = ImageMessage.copied(
            wait, isDone: isHere && isSaved,
            fetchedBytes: fetches[.image(digest)]?.receivedBytes ?? 0)
        emit(.send(answer.encoded, to: peer))
    }

    private func perform(
        _ outputs: [RegisterReplica<ImageCatalog>.Output], emit: (ImageEffect) -> Void
    ) {
        for output in outputs {
            switch output {
            case .offer(let peer):
                let message = ImageMessage.offer(fingerprint: catalog.fingerprint)
                emit(.send(message.encoded, to: peer))
            case .rows(let rows, let wantsYours, let peer):
                let hasOwners = rows.contains { $0.entry.owner != nil }
                let message: ImageMessage =
                    hasOwners
                    ? .ownedRows(rows, wantsYours: wantsYours) : .rows(rows, wantsYours: wantsYours)
                emit(.send(message.encoded, to: peer))
            case .persist(let writes, let ticket): emit(.persist(writes, ticket))
            }
        }
    }

    private mutating func learn(
        _ rows: [ImageCatalog.Row], from peer: NodeID, at now: Instant,
        emit: (ImageEffect) -> Void
    ) {
        let outputs = names.learn(rows, from: peer, using: &random)
        guard !outputs.isEmpty else { return }
        perform(outputs, emit: emit)
        expectUpkeep(at: now)
    }
}

extension Refusal {
    fileprivate static func noImage(_ name: ImageName) -> Refusal {
        Refusal(.notFound, "there is no image named \(name)")
    }
}
