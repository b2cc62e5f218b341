package import Model

/// The state of an image that is being received through peer messages, because the sender is too
/// old for `FeatureLevel.files`.
struct ChunkTransfer: Sendable {
    var parts: [ImagePart] = []
    /// The pending read request and its deadline.
    var question: (read: ImageReadID, deadline: Instant)?
    /// How many times this fetch has checked the local store for missing blobs while reading from
    /// this peer.
    var rounds = 0
    /// How much the current source has sent, in bytes.
    var receivedBytes: UInt64 = 0

    /// How long a source may take for one chunk.
    static let answerWait: Duration = .seconds(5)
    /// The maximum number of checks for an image's missing blobs: one for the manifest, one for the
    /// blobs that it lists, and a few more for damaged blobs.
    static let roundsMax = 8
    /// How many read requests from peers are served at a time; the rest must retry.
    static let servingMax = 64
}

/// Fetches, stores and serves images.
///
/// `FetchQueue` picks the source peers. The driver transfers the blobs if the peer supports
/// `FeatureLevel.files`.
extension ImageReplica {
    // MARK: Fetching

    /// Queues an image's fetch; `isNeeded` means that a task or client waits for the image, so the
    /// fetch is not just for replication.
    mutating func fetch(_ digest: ImageDigest, isNeeded: Bool, emit: (ImageEffect) -> Void) {
        let isNew = fetches[.image(digest)] == nil
        if fetches.add(.image(digest), isNeeded: isNeeded) {
            if isNew { emit(.store(.check(digest))) }
        } else if isNeeded {
            emit(.unavailable(digest, reason: "too many images are being fetched"))
        }
    }

    /// Starts the transfers whose turn has come.
    mutating func startTransfers(emit: (ImageEffect) -> Void) {
        while let step = fetches.nextStep(peers: peers) {
            switch step {
            case .transfer(.image(let digest), let source) where blobPeers.contains(source):
                emit(.fetch(digest, from: source))
            case .transfer(.image(let digest), _):
                // First check the store: an earlier source may have sent part of the image.
                transfers[digest] = ChunkTransfer()
                emit(.store(.check(digest)))
            case .exhausted(.image(let digest)):
                giveUp(digest, fetches[.image(digest)]?.problem ?? FetchQueue.noHolder, emit: emit)
            case .transfer(.tree, _), .exhausted(.tree): break
            }
        }
    }

    /// The driver has finished reading from one peer.
    mutating func fetched(_ digest: ImageDigest, _ result: FetchResult, emit: (ImageEffect) -> Void)
    {
        guard fetches[.image(digest)]?.source != nil, transfers[digest] == nil else { return }
        switch result {
        case .complete: emit(.store(.check(digest)))
        case .missing: nextSource(digest, problem: nil)
        case .peerFailed(let problem): nextSource(digest, problem: problem)
        case .storeFailed(let reason): giveUp(digest, reason, emit: emit)
        }
    }

    mutating func store(
        _ event: ImageStoreEvent, at now: Instant, emit: (ImageEffect) -> Void
    ) {
        switch event {
        case .stock(let digest, .complete):
            complete.insert(digest)
            failures[digest] = nil
            transfers[digest] = nil
            if fetches.remove(.image(digest)) != nil { emit(.ready(digest)) }
        case .stock(let digest, .lacks(let parts)):
            complete.remove(digest)
            lacks(digest, parts, at: now, emit: emit)
        case .read(let read, let chunk):
            guard let asker = serving.removeValue(forKey: read) else { return }
            emit(.send(ImageMessage.answer(asker.read, chunk).encoded, to: asker.peer))
        case .written(let image, let part, let result):
            written(image, part, result, at: now, emit: emit)
        case .dropped(let digest):
            complete.remove(digest)
        }
    }

    private mutating func lacks(
        _ digest: ImageDigest, _ parts: [ImagePart], at now: Instant, emit: (ImageEffect) -> Void
    ) {
        guard let fetch = fetches[.image(digest)] else { return }
        let unassembled = "its parts could not be assembled"
        guard !parts.isEmpty, transfers[digest]?.rounds ?? 0 < ChunkTransfer.roundsMax else {
            return giveUp(digest, unassembled, emit: emit)
        }
        if fetch.lacksSources {
            let sources = sources(of: digest)
            fetches.offer(sources, for: .image(digest))
        } else if transfers[digest] != nil {
            transfers[digest]?.parts = parts
            transfers[digest]?.rounds += 1
            ask(digest, at: now, emit: emit)
        } else {
            nextSource(digest, problem: unassembled)
        }
    }

    private mutating func nextSource(_ digest: ImageDigest, problem: String?) {
        transfers[digest] = nil
        fetches.sourceFailed(.image(digest), problem: problem)
    }

    private mutating func giveUp(
        _ digest: ImageDigest, _ reason: String, emit: (ImageEffect) -> Void
    ) {
        if failures.count >= FetchQueue.countMax { failures = [:] }
        failures[digest] = reason
        transfers[digest] = nil
        if fetches.remove(.image(digest))?.isNeeded == true {
            emit(.unavailable(digest, reason: reason))
        }
    }

    // MARK: Chunks from older peers

    /// Requests the image's next bytes from the current source peer.
    private mutating func ask(
        _ digest: ImageDigest, at now: Instant, emit: (ImageEffect) -> Void
    ) {
        guard let part = transfers[digest]?.parts.first,
            let source = fetches[.image(digest)]?.source
        else { return }
        lastRead += 1
        let read = ImageReadID(lastRead)
        transfers[digest]?.question = (read, now + ChunkTransfer.answerWait)
        let message = ImageMessage.ask(read, part.digest, offset: part.presentBytes)
        emit(.send(message.encoded, to: source))
    }

    mutating func answered(
        _ read: ImageReadID, _ chunk: ImageChunk?, by peer: NodeID, emit: (ImageEffect) -> Void
    ) {
        guard let (digest, transfer) = transfers.first(where: { $0.value.question?.read == read }),
            fetches[.image(digest)]?.source == peer, let part = transfer.parts.first
        else { return }
        guard let chunk else { return nextSource(digest, problem: nil) }
        let isEnd = chunk.offset + UInt64(chunk.bytes.count) == chunk.totalBytes
        guard chunk.offset == part.presentBytes, chunk.totalBytes <= part.sizeBytesMax,
            isEnd || !chunk.bytes.isEmpty
        else { return nextSource(digest, problem: "a node sent data that is not part of it") }
        let receivedBytes = transfer.receivedBytes + UInt64(chunk.bytes.count)
        transfers[digest]?.question = nil
        transfers[digest]?.receivedBytes = receivedBytes
        fetches.progress(.image(digest), receivedBytes: receivedBytes)
        emit(.store(.write(image: digest, part: part.digest, chunk)))
    }

    private mutating func written(
        _ digest: ImageDigest, _ part: ImageDigest, _ result: ImageWriteResult, at now: Instant,
        emit: (ImageEffect) -> Void
    ) {
        guard let transfer = transfers[digest], transfer.question == nil,
            transfer.parts.first?.digest == part
        else { return }
        switch result {
        case .stored(let next):
            transfers[digest]?.parts[0].presentBytes = next
            ask(digest, at: now, emit: emit)
        case .finished:
            transfers[digest]?.parts.removeFirst()
            if transfer.parts.count == 1 {
                emit(.store(.check(digest)))
            } else {
                ask(digest, at: now, emit: emit)
            }
        case .corrupt: nextSource(digest, problem: "a node sent corrupt data")
        case .failed(let reason): giveUp(digest, reason, emit: emit)
        }
    }

    /// Abandons the sources that have timed out or are unreachable.
    mutating func abandonSilentSources(at now: Instant) {
        for digest in transfers.keys.sorted() {
            guard let question = transfers[digest]?.question,
                let source = fetches[.image(digest)]?.source
            else { continue }
            if question.deadline <= now {
                nextSource(digest, problem: "a node that has it did not answer")
            } else if !peers.contains(source) {
                nextSource(digest, problem: nil)
            }
        }
    }

    // MARK: Places

    /// The peers to ask for an image, in order: the nodes that gave it a name, the nodes assigned
    /// to store it, and then random peers.
    private mutating func sources(of digest: ImageDigest) -> [NodeID] {
        let present = Set(peers)
        var order = catalog.origins(of: digest).filter { present.contains($0) }
        order += Rendezvous.ranked(peers, for: digest).prefix(2 * ImageReplica.keepersCount)
        return order + peers.shuffled(using: &random).prefix(FetchQueue.sourcesMax)
    }

    /// Whether this node should store the image even if no task needs it.
    package func isKeeper(of digest: ImageDigest) -> Bool {
        Rendezvous.ranked(peers + [node], for: digest).prefix(ImageReplica.keepersCount)
            .contains(node)
    }

    /// Fetches the missing images that this node should store.
    mutating func keep(emit: (ImageEffect) -> Void) {
        for digest in catalog.images
        where !complete.contains(digest) && fetches[.image(digest)] == nil && isKeeper(of: digest) {
            fetch(digest, isNeeded: false, emit: emit)
        }
    }

    // MARK: Serving

    /// Serves a peer's request for a chunk.
    mutating func serve(
        _ read: ImageReadID, _ part: ImageDigest, _ offset: UInt64, to peer: NodeID,
        emit: (ImageEffect) -> Void
    ) {
        guard serving.count < ChunkTransfer.servingMax else {
            return emit(.dropped(reason: "too many image readings"))
        }
        lastRead += 1
        serving[ImageReadID(lastRead)] = (peer, read)
        emit(.store(.read(ImageReadID(lastRead), part: part, offset: offset)))
    }
}
