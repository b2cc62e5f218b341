import Model

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// The image replicas of a few nodes, with in-memory stores and a network that a test may cut.
final class ImageBench {
    /// The image parts in one node's store.
    struct Store {
        var parts: [ImageDigest: [UInt8]] = [:]
        var failure: String?
        /// Whether the store serves corrupt bytes.
        var isDamaged = false
    }

    /// A manifest and the parts that it names; each part's digest is computed from its bytes.
    struct Image {
        var digest: ImageDigest
        var parts: [[UInt8]]
    }

    private(set) var replicas: [ImageReplica] = []
    var stores: [Store] = []
    /// The parts of each image, starting with its manifest.
    private var manifests: [ImageDigest: [ImageDigest]] = [:]
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    private(set) var ready: [Int: [ImageDigest]] = [:]
    private(set) var unavailable: [Int: [String]] = [:]
    private(set) var named: [RequestID] = []
    private(set) var copies: [RequestID: Int] = [:]
    private(set) var refused: [RequestID: Refusal] = [:]
    private(set) var sentBytes = 0
    /// The source of each fetch.
    private(set) var asks: [Int] = []
    var cut: Set<Int> = []
    /// Nodes that receive messages but send none.
    var mute: Set<Int> = []
    private var queue: [(from: Int, to: Int, bytes: [UInt8])] = []
    /// The fetches from mute nodes, each with the time at which it fails.
    private var stalls: [(due: Instant, node: Int, image: ImageDigest)] = []
    private var lastRequest: UInt64 = 0

    init(_ count: Int) {
        for index in 0..<count {
            replicas.append(
                ImageReplica(
                    node: ImageBench.id(index), restored: DurableImage(), seed: UInt64(index) + 7,
                    at: now))
            stores.append(Store())
        }
        share()
    }

    static func id(_ index: Int) -> NodeID { NodeID(Wide128(high: 0, low: UInt64(index) + 1)) }

    /// A stand-in for SHA-256 that only has to give different bytes different digests.
    static func digest(_ bytes: [UInt8]) -> ImageDigest {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in bytes { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        var generator = SeededGenerator(seed: hash)
        let all = (0..<32).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
        guard let digest = ImageDigest(all) else { fatalError("32 bytes are a digest") }
        return digest
    }

    /// Creates a test image with a manifest and one blob for each of `sizes`.
    func image(_ seed: UInt8, parts sizes: [Int]) -> Image {
        let parts = sizes.enumerated().map { index, size in
            (0..<size).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ index) ^ seed }
        }
        let digests = parts.map(ImageBench.digest)
        let manifest = digests.flatMap(\.bytes)
        let digest = ImageBench.digest(manifest)
        manifests[digest] = digests
        return Image(digest: digest, parts: [manifest] + parts)
    }

    func importImage(_ image: Image, as name: String, on index: Int) -> RequestID {
        for part in image.parts { stores[index].parts[ImageBench.digest(part)] = part }
        return setName(name, image.digest, on: index)
    }

    func setName(_ name: String, _ digest: ImageDigest?, on index: Int) -> RequestID {
        lastRequest += 1
        guard let name = ImageName(name) else { fatalError("\(name) is no name") }
        let wall = WallTime(milliseconds: now.nanoseconds / 1_000_000)
        step(
            index,
            .name(RequestID(lastRequest), name, digest, sizeBytes: 1, wall: wall))
        return RequestID(lastRequest)
    }

    func waitForCopy(of name: ImageName, on index: Int) -> RequestID {
        lastRequest += 1
        step(index, .copy(RequestID(lastRequest), name))
        return RequestID(lastRequest)
    }

    func need(_ digest: ImageDigest, on index: Int) { step(index, .need(digest)) }

    func has(_ image: Image, _ index: Int) -> Bool {
        image.parts.allSatisfy { stores[index].parts[ImageBench.digest($0)] == $0 }
    }

    /// Gives each replica the list of its reachable peers.
    func share() {
        for index in replicas.indices {
            let isCut = cut.contains(index)
            let peers = replicas.indices.filter { $0 != index && !isCut && !cut.contains($0) }
            step(index, .peers(peers.map(ImageBench.id)))
        }
    }

    func run(for span: Duration) {
        let end = now + span
        deliver()
        while let next = (replicas.compactMap(\.nextDeadline) + stalls.map(\.due)).min(),
            next <= end
        {
            now = max(now, next)
            while let stall = stalls.first, stall.due <= now {
                stalls.removeFirst()
                step(stall.node, .fetched(stall.image, .peerFailed("it did not answer")))
            }
            for index in replicas.indices {
                if let due = replicas[index].nextDeadline, due <= now {
                    step(index, .deadlineReached)
                }
            }
            deliver()
        }
        now = end
    }

    func inject(_ bytes: [UInt8], from: Int, to: Int) {
        step(to, .received(bytes, from: ImageBench.id(from)))
        deliver()
    }

    private func deliver() {
        while !queue.isEmpty {
            let (from, to, bytes) = queue.removeFirst()
            guard !cut.contains(from), !cut.contains(to), !mute.contains(from) else { continue }
            sentBytes += bytes.count
            step(to, .received(bytes, from: ImageBench.id(from)))
        }
    }

    private func step(_ index: Int, _ event: ImageEvent) {
        var events = [event]
        while !events.isEmpty {
            var effects: [ImageEffect] = []
            replicas[index].handle(events.removeFirst(), at: now) { effects.append($0) }
            for effect in effects {
                switch effect {
                case .send(let bytes, let peer):
                    if let to = replicas.firstIndex(where: { $0.node == peer }) {
                        queue.append((index, to, bytes))
                    }
                case .persist(_, let ticket):
                    events.append(.persisted(ticket, isDone: stores[index].failure == nil))
                case .store(let command):
                    events.append(.store(perform(command, on: index)))
                case .fetch(let digest, let peer):
                    guard let result = fetch(digest, from: peer, to: index) else { break }
                    events.append(.fetched(digest, result))
                case .ready(let digest): ready[index, default: []].append(digest)
                case .unavailable(_, let reason):
                    unavailable[index, default: []].append(reason)
                case .named(let request): named.append(request)
                case .copied(let request, let count): copies[request] = count
                case .refused(let request, let refusal): refused[request] = refusal
                case .dropped: break
                }
            }
        }
    }

    /// Simulates the driver's handling of `BlobCommand.fetch`; `nil` if the source is silent.
    private func fetch(_ digest: ImageDigest, from peer: NodeID, to index: Int) -> FetchResult? {
        guard let source = replicas.firstIndex(where: { $0.node == peer }) else { return .missing }
        asks.append(source)
        guard !mute.contains(source) else {
            stalls.append((now + .seconds(5), index, digest))
            return nil
        }
        guard stores[source].parts[digest] != nil else { return .missing }
        guard !stores[source].isDamaged else { return .peerFailed("it sent corrupt data") }
        if let failure = stores[index].failure { return .storeFailed(failure) }
        for part in [digest] + (manifests[digest] ?? []) {
            stores[index].parts[part] = stores[source].parts[part]
        }
        return .complete
    }

    private func perform(_ command: ImageStoreCommand, on index: Int) -> ImageStoreEvent {
        switch command {
        case .check(let digest):
            let parts = [digest] + (manifests[digest] ?? [])
            let isComplete = parts.allSatisfy { stores[index].parts[$0] != nil }
            return .stock(digest, isComplete ? .complete : .incomplete)
        }
    }
}
