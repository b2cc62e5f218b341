package import Model

/// Fetches and stores images.
///
/// `FetchQueue` picks the source peers. The driver transfers the blobs.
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
            case .transfer(.image(let digest), let source): emit(.fetch(digest, from: source))
            case .exhausted(.image(let digest)):
                giveUp(digest, fetches[.image(digest)]?.problem ?? FetchQueue.noHolder, emit: emit)
            case .transfer(.tree, _), .exhausted(.tree): break
            }
        }
    }

    /// The driver has finished reading from one peer.
    mutating func fetched(_ digest: ImageDigest, _ result: FetchResult, emit: (ImageEffect) -> Void)
    {
        guard fetches[.image(digest)]?.source != nil else { return }
        switch result {
        case .complete: emit(.store(.check(digest)))
        case .missing: fetches.sourceFailed(.image(digest), problem: nil)
        case .peerFailed(let problem): fetches.sourceFailed(.image(digest), problem: problem)
        case .storeFailed(let reason): giveUp(digest, reason, emit: emit)
        }
    }

    mutating func store(_ event: ImageStoreEvent, emit: (ImageEffect) -> Void) {
        switch event {
        case .stock(let digest, .complete):
            complete.insert(digest)
            failures[digest] = nil
            if fetches.remove(.image(digest)) != nil { emit(.ready(digest)) }
        case .stock(let digest, .incomplete):
            complete.remove(digest)
            guard let fetch = fetches[.image(digest)] else { return }
            if fetch.lacksSources {
                let sources = sources(of: digest)
                fetches.offer(sources, for: .image(digest))
            } else {
                fetches.sourceFailed(.image(digest), problem: "its parts could not be assembled")
            }
        case .dropped(let digest):
            complete.remove(digest)
        }
    }

    private mutating func giveUp(
        _ digest: ImageDigest, _ reason: String, emit: (ImageEffect) -> Void
    ) {
        if failures.count >= FetchQueue.countMax { failures = [:] }
        failures[digest] = reason
        if fetches.remove(.image(digest))?.isNeeded == true {
            emit(.unavailable(digest, reason: reason))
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
}
