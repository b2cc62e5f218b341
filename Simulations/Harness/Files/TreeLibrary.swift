import Cluster
import Model

/// Where a file tree comes from.
enum TreeSource: Hashable {
    /// A client's upload; tasks with the same number share it.
    case inputs(Int)
    /// A large installed folder; its versions share a `family`, and differ in a few bytes.
    case software(family: Int, version: Int)
    /// A version of a data set.
    case data(Int)
    /// The output files of one attempt.
    case outputs(ContainerID)
    /// The list of an attempt's deleted and unchanged inputs.
    case marks(ContainerID)
    /// One attempt's log.
    case log(ContainerID)
    /// The files of a running attempt.
    case snapshot(ContainerID, SnapshotID)
    /// An attempt's checkpoint folder, either after a save (`isWhole`) or in the middle of one.
    ///
    /// For a task with ranks, the tree merges all ranks' folders, and is whole if they all show the
    /// same moment.
    case checkpoint(ContainerID, save: Int, isWhole: Bool)
    /// One rank's folder in a checkpoint round.
    case part(ContainerID, save: Int, isWhole: Bool)
}

/// All file trees of a simulation, each with a distinct digest for its `TreeSource`.
struct TreeLibrary {
    private let seed: UInt64
    private var trees: [BlobDigest: (tree: FileTree, source: TreeSource)] = [:]

    /// The maximum size of an ordinary tree, in bytes.
    static let sizeBytesMax = 2 << 20
    /// One in this many trees is enlarged by `largeFactor`, so that faults can hit its transfer.
    private static let largeInterval = 12
    private static let largeFactor = 8

    init(seed: UInt64) {
        self.seed = seed
    }

    /// The tree of a `TreeSource`, drawn on first use and the same on later calls.
    mutating func tree(of source: TreeSource, sizeBytes: UInt64? = nil) -> FileTree {
        var random = SeededGenerator(seed: words(of: source).reduce(seed, Digest.mix))
        var drawn: BlobDigest?
        // With a small seed, two sources can draw the same digest; draw again.
        repeat {
            drawn = BlobDigest(random.bytes(BlobDigest.sizeBytes))
        } while (drawn.flatMap(self.source) ?? source) != source
        guard let digest = drawn else {
            preconditionFailure("a digest of the right size was refused")
        }
        let factor = random.index(below: Self.largeInterval) == 0 ? Self.largeFactor : 1
        var tree = FileTree(
            digest: digest, sizeBytes: UInt64(1 + random.index(below: Self.sizeBytesMax) * factor),
            entryCount: UInt64(1 + random.index(below: 100)))
        if case .software = source { tree.sizeBytes += TreeSketch.sizeBytesMin }
        tree.sizeBytes = sizeBytes ?? tree.sizeBytes
        trees[digest] = (tree, source)
        return tree
    }

    /// The tree with this digest, if one was made.
    subscript(digest: BlobDigest) -> FileTree? { trees[digest]?.tree }

    /// Where the tree with this digest comes from.
    func source(of digest: BlobDigest) -> TreeSource? { trees[digest]?.source }

    /// The number shared by all versions of an installed folder; `nil` for any other tree.
    func family(of digest: BlobDigest) -> Int? {
        if case .software(let family, _)? = source(of: digest) { family } else { nil }
    }

    private func words(of source: TreeSource) -> [UInt64] {
        switch source {
        case .inputs(let number): [1, UInt64(number)]
        case .software(let family, let version): [5, UInt64(family), UInt64(version)]
        case .data(let number): [11, UInt64(number)]
        case .outputs(let id): [2] + words(of: id)
        case .marks(let id): [10] + words(of: id)
        case .log(let id): [3] + words(of: id)
        case .snapshot(let id, let snapshot): [4, snapshot.value] + words(of: id)
        case .checkpoint(let id, let save, let isWhole):
            [isWhole ? 6 : 7, UInt64(save)] + words(of: id)
        case .part(let id, let save, let isWhole): [isWhole ? 8 : 9, UInt64(save)] + words(of: id)
        }
    }

    private func words(of id: ContainerID) -> [UInt64] {
        [id.task.value.high, id.task.value.low, UInt64(id.token.generation), id.token.index]
    }
}
