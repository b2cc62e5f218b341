import Cluster
import ControlAPI
import Hummingbird
import Model

/// Marks results as fetched or discarded.
struct ResultController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    /// The most result pages that one request to the core marks as fetched or discarded, since the
    /// request blocks the core.
    private static let pagesAtOnceMax = 8

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    /// Marks results as fetched, but only for the owner; an admin's download does not count.
    func fetched(_ context: APIContext) async throws -> Response {
        let body: FetchedRequest = try await context.decode()
        var chunks = body.chunks ?? []
        guard max(body.trees.count, chunks.count) <= FetchedRequest.countMax,
            chunks.allSatisfy({ (0...Int(UInt32.max)).contains($0) })
        else {
            throw InvalidInput(
                "a request may have at most \(FetchedRequest.countMax) trees and as many chunk "
                    + "numbers, from 0; split the list")
        }
        let trees = Set(try body.trees.map { try BlobDigest($0, in: "trees") })
        var tasks: [TaskID]
        switch try await finder.subject(of: context) {
        case .task(let id): tasks = [id]
        case .member(let member): (tasks, chunks) = ([member.chunk.array], [member.chunk.number])
        case .array(let id):
            guard body.chunks != nil else {
                throw InvalidInput("chunks: name the chunks of the array that have left the trees")
            }
            tasks = try await withEarlierArrays(id)
        }
        let pages = Set(chunks.map { $0 / ResultPage.chunkCount }).sorted()
        for task in tasks {
            guard let spec = try await driver.read({ $0.spec(of: task) }),
                spec.submitter == nil || context.caller.owns(spec.submitter)
            else { continue }
            try await mark(ResultMarking(.fetched, of: task, trees: trees), on: pages)
        }
        return .accepted
    }

    func discard(_ context: APIContext) async throws -> Response {
        let id: TaskID
        switch try await finder.subject(of: context) {
        case .task(let task), .array(let task): id = task
        case .member(let member):
            throw Refusal(
                .conflict,
                "the results of an array are given up together: client discard \(member.chunk.array)"
            )
        }
        let (spec, hasEnded) = try await driver.read { ($0.spec(of: id), $0.hasEnded(id)) }
        guard let spec else { throw Refusal.removed(id) }
        guard hasEnded || spec.kind.runs && spec.kind.startsAlone else {
            throw Refusal(
                .conflict,
                "task \(id) has not ended; wait for it, or end it with: client cancel \(id)")
        }
        for task in try await withEarlierArrays(id) {
            guard let earlier = try await driver.read({ $0.spec(of: task) }),
                earlier.submitter == spec.submitter
            else { continue }
            let lastPage = earlier.array.map { ($0.chunkCount - 1) / ResultPage.chunkCount }
            try await mark(ResultMarking(.discarded, of: task), on: Array(0...(lastPage ?? 0)))
        }
        return .accepted
    }

    /// This task's ID and, if it retries an array, the IDs of the earlier arrays.
    private func withEarlierArrays(_ id: TaskID) async throws -> [TaskID] {
        try await driver.read { [id] + ($0.spec(of: id)?.retried.map(\.id) ?? []) }
    }

    private func mark(_ marking: ResultMarking, on pages: [Int]) async throws {
        var (marking, rest) = (marking, pages[...])
        repeat {
            marking.pages = Set(rest.prefix(Self.pagesAtOnceMax))
            rest = rest.dropFirst(Self.pagesAtOnceMax)
            try await driver.ask(.markResults(marking), audit: nil)
        } while !rest.isEmpty
    }
}

extension ResultsView {
    /// What the API shows of a task's results; `nil` when it has none.
    init?(_ keeping: Keeping) {
        let tally = keeping.summary.tally
        guard let fate = tally.fate else { return nil }
        self.init(
            state: ResultState("\(fate)"), total: Amount(tally.sum()),
            unfetched: Amount(tally.sum { $0 == .unfetched }))
        unreported = keeping.unreportedNodes.isEmpty ? nil : keeping.unreportedNodes
        let count = tally.sum { $0 == .removed }.count
        guard count > 0, let latest = keeping.summary.removal, let node = keeping.removerName
        else { return }
        removal = Removal(
            count: count, time: Quantities.text(latest.time), node: node,
            cause: latest.cause == .fullDisk ? "full_disk" : "files_max")
    }
}

extension ResultsView.Amount {
    fileprivate init(_ sum: ResultTally.Sum) {
        self.init(
            count: sum.count, checkpoints: sum.checkpointCount, sizeBytes: sum.sizeBytes,
            entries: sum.entryCount)
    }
}
