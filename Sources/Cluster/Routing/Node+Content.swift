import Gossip
package import Model

/// Routes the actions for images and file trees.
extension Node {
    @inline(never) mutating func perform(_ actions: [Content.Action]) {
        for action in actions {
            switch action {
            case .common(let action): perform(action)
            case .persist(let rows): emit(.persist(rows, tickets.issue(for: nil)))
            case .timer(let timer, let due): timers.insert(.content(timer), due: due)
            case .store(let command): emit(.blobs(command))
            case .trees(let command): trees(command)
            case .fetch(let root, let source): fetch(root, from: source)
            case .treeArrived(let tree): execute(.arrived(.tree(tree)))
            case .treeUnavailable(let tree, let cause):
                execute(.unavailable(.tree(tree), cause: cause))
            case .inputsCopied(let request, let copies):
                let actions = dispatcher.resumeSubmission(request, inputCopies: copies, admission)
                perform(actions)
            case .outputCopied(let id, let tree): supervisor(.outputCopied(id, tree))
            case .checkpointCopied(let id, let copies):
                execute(.checkpoints(.copied(id, copies: copies)))
            case .markResults(let marking): table(.markResults(marking, wall: wallTime))
            case .noteFolder(let task, let entry): table(.writeKeptFolder(task, entry))
            case .noteAttempt(let task, let row): table(.writeAttempt(task, row))
            case .persistData(let rows, let ticket):
                emit(.persist(rows, tickets.issue(for: .data(ticket))))
            case .dataChanged:
                perform(content.pinData(wall: wallTime, at: now))
            case .replyHolders(let request, let holders):
                emit(.reply(request, .treeHolders(holders.compactMap(blobPeer))))
            }
        }
    }

    mutating func apply(_ effect: ImageEffect) {
        switch effect {
        case .send(let bytes, let peer):
            send(PeerMessage.image(bytes[...]).encoded, to: peer, via: .stream)
        case .persist(let rows, let ticket):
            emit(.persist(rows, tickets.issue(for: .images(ticket))))
        case .store(let command): emit(.image(command))
        case .fetch(let image, let peer): fetch(.image(image), from: peer)
        case .ready(let image): execute(.arrived(.image(image)))
        case .unavailable(let image, let cause): execute(.unavailable(.image(image), cause: cause))
        case .named(let request): emit(.reply(request, .accepted))
        case .copied(let request, let copies): emit(.reply(request, .imageCopies(copies)))
        case .refused(let request, let refusal): emit(.reply(request, .refused(refusal)))
        case .dropped(let reason): emit(.observe(.dropped(reason: reason)))
        }
    }

    mutating func trees(_ command: TreeService.Command) {
        perform(content.handle(command, membership, at: now))
    }

    mutating func blobs(_ event: BlobEvent) {
        switch event {
        case .progress(.image(let image), let bytes): images(.progress(image, receivedBytes: bytes))
        case .fetched(.image(let image), let result): images(.fetched(image, result))
        case .outputsStored(let id, let outputs): supervisor(.outputsStored(id, outputs))
        case .folderKept(let folder): content.folders.add(folder, at: now)
        case .snapshotTaken(let id, let result): perform(content.snapshots.finish(id, result))
        case .checkpointStored(let id, let request, let result):
            execute(.checkpoints(.stored(id, request, result)))
        case .roomWanted(let disk): perform(content.makeRoom(on: disk, table, at: now))
        case .inventory, .stored, .lost, .damaged, .progress, .fetched, .usage, .disk:
            perform(content.trees.handle(event, at: now))
        }
    }

    mutating func received(blobs bytes: [UInt8], from peer: NodeID) {
        guard let message = try? BlobMessage(decoding: bytes) else {
            return perform(.drop("malformed blob message"))
        }
        let actions: [Content.Action]
        switch message {
        case .query, .storedTrees, .keep, .kept:
            actions = content.trees.received(
                message, from: peer, isLeaving: lifecycle.isDeparting, at: now)
        case .snapshotQuery, .lendQuery, .snapshotAnswer:
            actions = content.snapshots.received(message, from: peer, table, &queryCounter, at: now)
        case .storeAnswer(let id, let use): actions = content.survey.answered(id, by: peer, use)
        case .storeQuery(let id):
            actions = [StoreSurvey.answer(id, to: peer, content.trees.use(at: now))]
        case .checkpointQuery, .checkpointAnswer, .partQuery, .partAnswer:
            return execute(.checkpoints(.received(message, from: peer)))
        }
        perform(actions)
    }

    /// A member's ID and address, for the driver's blob transfers.
    package func blobPeer(_ node: NodeID) -> BlobPeer? {
        membership.member(node).map { BlobPeer(node: node, address: $0.address) }
    }

    private mutating func fetch(_ root: BlobRoot, from source: NodeID) {
        guard let peer = blobPeer(source) else { return blobs(.fetched(root, .missing)) }
        if case .tree(let tree) = root, content.trees.index[tree]?.isLasting == true {
            return emit(.blobs(.fetchResult(tree, from: peer)))
        }
        emit(.blobs(.fetch(root, from: peer)))
    }
}
