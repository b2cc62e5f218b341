import Cluster
import ControlAPI
import Model

/// An array and its ended chunks at one moment.
struct ArrayResults: Sendable {
    let status: TaskStatus
    /// The numbers of the chunks whose results this node has, ascending; the set only grows.
    let ended: [ClosedRange<Int>]
    /// The failed or lost array members; `nil` until the array has ended and all results are here.
    private let finalFailures: MemberIndices?

    /// Reads the array's results once `condition` holds, the array ends or `limit` has passed.
    init(
        of id: TaskID, _ driver: NodeDriver, waitAtMost limit: Duration = .zero,
        until condition: @escaping @Sendable (ArrayResults) -> Bool = { _ in true }
    ) async throws {
        let progress: ArrayResults? = try await driver.watch(atMost: limit) { node in
            guard let progress = ArrayResults(of: id, node) else { return (nil, []) }
            return (progress, progress.isOver || condition(progress) ? [] : [id])
        }
        guard let progress else { throw Refusal.removed(id) }
        self = progress
    }

    private init?(of id: TaskID, _ node: Node) {
        guard let status = node.task(id) else { return nil }
        self.status = status
        ended = node.endedChunks(of: id)
        finalFailures = node.hasEnded(id) ? node.members(of: id, in: [.failed, .lost]) : nil
    }

    /// Whether the array has ended, and this node has all its results.
    var isOver: Bool { finalFailures != nil }

    /// The array's final view; `nil` until it has ended.
    var end: TaskView? { finalFailures.map { TaskView(status).naming(failures: $0) } }

    func hasEnded(chunk number: Int) -> Bool {
        var (low, high) = (0, ended.count)
        while low < high {
            let middle = (low + high) / 2
            if ended[middle].upperBound < number { low = middle + 1 } else { high = middle }
        }
        return low < ended.count && ended[low].contains(number)
    }

    /// The ended chunks that are not in `known`; `known` must be sorted in ascending order.
    func ended(except known: [ClosedRange<Int>]) -> [ClosedRange<Int>] {
        Self.subtracting(known, from: ended)
    }

    static func subtracting(
        _ holes: [ClosedRange<Int>], from ranges: [ClosedRange<Int>]
    ) -> [ClosedRange<Int>] {
        var holes = holes[...]
        var rest: [ClosedRange<Int>] = []
        for range in ranges {
            var next = range.lowerBound
            while let hole = holes.first, hole.lowerBound <= range.upperBound {
                if hole.lowerBound > next { rest.append(next...hole.lowerBound - 1) }
                next = max(next, hole.upperBound + 1)
                if hole.upperBound > range.upperBound { break }
                holes.removeFirst()
            }
            if next <= range.upperBound { rest.append(next...range.upperBound) }
        }
        return rest
    }
}

/// Reads chunk statuses in batches, to bound memory and avoid blocking the node.
struct ChunkBatches {
    private let array: TaskID
    private let driver: NodeDriver
    private var numbers: any IteratorProtocol<Int>

    init(_ numbers: some Sequence<Int>, of array: TaskID, _ driver: NodeDriver) {
        self.array = array
        self.driver = driver
        self.numbers = numbers.makeIterator()
    }

    /// The next chunks; `nil` after the last one.
    mutating func next(atMost count: Int) async throws -> [TaskStatus]? {
        var ids: [ChunkID] = []
        while ids.count < count, let number = numbers.next() {
            ids.append(ChunkID(array: array, number: number))
        }
        guard !ids.isEmpty else { return nil }
        let chunks = try await driver.read { [ids] in ids.compactMap($0.chunk) }
        guard chunks.count == ids.count else { throw Refusal.removed(array) }
        return chunks
    }
}
