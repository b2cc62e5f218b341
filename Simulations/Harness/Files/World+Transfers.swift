import Cluster
import Gossip
import Model

/// A fetch that is under way, on a connection of its own.
struct BlobTransfer {
    let root: BlobRoot
    /// The sending machine.
    let source: Int
    /// The sender's daemon instance; the connection ends when that daemon stops.
    let sourceInstance: UInt64
    var bytesPerSecond: Int64
    /// The number of bytes that the transfer's next step delivers.
    var stepBytes: UInt64 = 0
    var receivedBytes: UInt64 = 0
    var lastProgress: Int64

    /// How often a transfer reports progress, in nanoseconds.
    static let stepTime: Int64 = 250_000_000
    /// How long a transfer waits for a silent peer, in nanoseconds.
    static let stallTime: Int64 = 10_000_000_000
    /// The size of every image.
    static let imageSizeBytes: UInt64 = 4 << 20
}

/// Simulated transfers of trees and images, which take time and suffer network faults.
extension World {
    /// How fast a fetch is unless a fault slows it.
    static let fetchBytesPerSecond = Double(100 << 20)

    func beginFetch(of root: BlobRoot, from peer: BlobPeer, on machine: Machine) {
        if has(root, on: machine) { return complete(root, on: machine) }
        guard let source = resident(of: peer.address), source.node != nil,
            source.key.id == peer.node,
            hosts.connects(machine.index, to: source.index, at: peer.address)
        else { return end(root, .peerFailed("connection refused"), on: machine) }
        let isSlow = isSafetyPhase && files.random.happens(0.2)
        let transfer = BlobTransfer(
            root: root, source: source.index, sourceInstance: source.instance,
            bytesPerSecond: isSlow ? 4 << 20 : Int64(World.fetchBytesPerSecond), lastProgress: now)
        let conditions = network.conditions
        let roundTrip = 2 * files.random.nanoseconds(conditions.delayMin, conditions.delayMax)
        schedule(.transfer(transfer), on: machine, after: roundTrip)
    }

    func advance(_ transfer: BlobTransfer, on machine: Machine) {
        let source = place(transfer.source)
        let root = transfer.root
        let isReset = isSafetyPhase && faults.has(.reset) && files.random.happens(0.02)
        guard source.instance == transfer.sourceInstance, !isReset else {
            return end(root, .peerFailed("connection reset"), on: machine)
        }
        guard source.frozenUntil <= now, areConnected(machine, source) else {
            guard now - transfer.lastProgress < BlobTransfer.stallTime else {
                return end(root, .peerFailed("the peer stalled"), on: machine)
            }
            return schedule(.transfer(transfer), on: machine, after: BlobTransfer.stepTime)
        }
        guard has(root, on: source) else { return end(root, .missing, on: machine) }
        guard hasRoom(for: root, on: machine) else {
            return end(root, .storeFailed("no space left on device"), on: machine)
        }
        receive(transfer, on: machine)
    }

    private func receive(_ transfer: BlobTransfer, on machine: Machine) {
        let root = transfer.root
        let sizeBytes = tree(root)?.sizeBytes ?? BlobTransfer.imageSizeBytes
        let presentBytes = machine.blobs.receive(transfer.stepBytes, of: root)
        guard presentBytes < sizeBytes else {
            counts.fetchedBytes += sizeBytes
            count(tree(root) == nil ? .imageFetched : .treeFetched)
            return complete(root, on: machine)
        }
        var next = transfer
        next.lastProgress = now
        next.receivedBytes += transfer.stepBytes
        // A slow link is a fault, and ends with the others.
        if !isSafetyPhase { next.bytesPerSecond = Int64(World.fetchBytesPerSecond) }
        let stepBytesMax = next.bytesPerSecond * BlobTransfer.stepTime / 1_000_000_000
        next.stepBytes = min(sizeBytes - presentBytes, UInt64(stepBytesMax))
        let delay = Int64(next.stepBytes) * 1_000_000_000 / next.bytesPerSecond
        schedule(.transfer(next), on: machine, after: delay)
        guard transfer.stepBytes > 0 else { return }
        tell(machine, .blobs(.progress(root, receivedBytes: next.receivedBytes)))
    }

    private func complete(_ root: BlobRoot, on machine: Machine) {
        if let tree = tree(root) { store(tree, on: machine) }
        if case .image(let digest) = root, let image = library.image(digest) {
            machine.images.add(image)
        }
        end(root, .complete, on: machine)
    }

    private func end(_ root: BlobRoot, _ result: FetchResult, on machine: Machine) {
        if result != .complete { count(.fetchFailed) }
        tell(machine, .blobs(.fetched(root, result)))
    }

    private func tree(_ root: BlobRoot) -> FileTree? {
        if case .tree(let digest) = root { files.library[digest] } else { nil }
    }

    private func has(_ root: BlobRoot, on machine: Machine) -> Bool {
        switch root {
        case .tree(let digest): machine.blobs.has(digest)
        case .image(let digest): library.image(digest).map(machine.images.isComplete) ?? false
        }
    }

    private func hasRoom(for root: BlobRoot, on machine: Machine) -> Bool {
        tree(root).map { hasRoom(for: $0, on: machine) } ?? !machine.disk.isFull
    }

    /// Whether two machines can communicate in both directions.
    func areConnected(_ one: Machine, _ other: Machine) -> Bool {
        !network.isCut(network.link(from: one.index, to: other.index))
            && !network.isCut(network.link(from: other.index, to: one.index))
    }
}
