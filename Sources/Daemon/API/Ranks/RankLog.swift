import Cluster
import ControlAPI
import Foundation
import Hummingbird
import Model

/// Sends the output of a task's ranks in one reply: rank by rank, or interleaved as it arrives if
/// the client follows the log.
struct RankLog: Sendable {
    private let choice: RankChoice
    private let query: LogQuery
    private let driver: NodeDriver
    /// The read position; `nil` until an attempt has containers.
    private var cursor: RankCursor?
    /// Keeps different ranks' lines from mixing in a plain-text reply; `nil` with JSON frames.
    private var plainLines: RankLines?
    /// Why output of the present attempt is missing.
    private var failure: Refusal?

    /// How long to wait for the other ranks' claims to arrive after rank 0's.
    private static let rowWaitMax: Duration = .seconds(5)

    init(_ choice: RankChoice, _ request: Request, _ driver: NodeDriver) async throws {
        (self.choice, self.driver) = (choice, driver)
        query = try LogQuery(request.uri.queryParameters, readsCursor: false)
        plainLines = request.acceptsFrames ? nil : RankLines()
        if let text: String = request.uri.queryParameters.get("from") {
            cursor = RankCursor(text, rankCount: choice.numbers.count)
            guard cursor != nil else {
                throw InvalidInput("from: expected the cursor of a log frame, got \(text)")
            }
        } else if let number = query.number {
            let token = try await LogSource(driver: driver, task: choice.task)
                .token(ofAttempt: number, name: "\(choice.task)")
            cursor = RankCursor(attempt: token, places: choice.numbers.map { _ in nil })
        }
    }

    var response: Response {
        Response(isFramed: plainLines == nil) { write in
            var log = self
            try await log.show(write)
        }
    }

    /// Streams attempt after attempt until the request is satisfied.
    private mutating func show(_ write: Response.Write) async throws {
        var (isUnread, wait) = (cursor != nil, Duration.zero)
        while true {
            if isUnread, let cursor { try await showAttempt(from: cursor, write) }
            if isUnread, !query.follows || query.number != nil || query.isPast { break }
            let known = cursor?.attempt
            var found = try await driver.task(choice.task, waitAtMost: wait) {
                $0.state.isTerminal || $0.loggedAttempt(after: known) != nil
            }
            if found?.state.isTerminal == true { found = try await driver.results(of: choice.task) }
            guard let task = found else { throw Refusal.removed(choice.task) }
            let next = task.loggedAttempt(after: known)
            isUnread = next != nil
            if let next {
                // Apply `tail` only to an attempt that began before the request.
                let place: LogCursor? = known == nil && wait == .zero ? nil : .beginning
                cursor = RankCursor(attempt: next, places: choice.numbers.map { _ in place })
                failure = nil
                if known != nil { try await send([LogFrame(isNewAttempt: true)], write) }
            } else if task.state.isTerminal {
                return try await finish(with: LogFrame(end: TaskView(task)), write)
            } else if !query.follows || query.isPast {
                break
            } else {
                try await send([], write)
            }
            wait = query.wait(atMost: APIPaths.silenceMax)
        }
        try await finish(with: LogFrame(isPast: true), write)
    }

    private mutating func showAttempt(from start: RankCursor, _ write: Response.Write) async throws
    {
        let attempt = ContainerID(task: choice.task, token: start.attempt)
        let readers = try await ranks(in: attempt, write).map { rank in
            let place = start.places[rank.number - choice.numbers.lowerBound]
            return RankReader(rank, in: attempt, from: place, query, driver)
        }
        let advance: @Sendable (RankReader) async throws -> (RankReader, [LogFrame]) = {
            var reader = $0
            let frames = try await reader.next()
            return (reader, frames)
        }
        for batch in query.follows ? [readers] : readers.map({ [$0] }) {
            // One read is in flight per rank, so a slow client throttles them all.
            try await withThrowingTaskGroup(of: (RankReader, [LogFrame]).self) { group in
                for reader in batch { group.addTask { try await advance(reader) } }
                while let (reader, frames) = try await group.next() {
                    cursor?.places[reader.rank.number - choice.numbers.lowerBound] = reader.place
                    failure = failure ?? reader.failure
                    try await send(frames, write)
                    if !reader.isDone { group.addTask { try await advance(reader) } }
                }
            }
        }
    }

    /// Waits until this node knows the requested ranks' claims, and returns the ranks that may have
    /// output.
    private mutating func ranks(in attempt: ContainerID, _ write: Response.Write) async throws
        -> [RankStatus]
    {
        let numbers = choice.numbers
        while true {
            let (ranks, isOver): ([RankStatus], Bool) = try await driver.watch(
                atMost: Self.rowWaitMax
            ) { node in
                let all = node.ranks(of: attempt.task, attempt: attempt.token)
                let isOver = node.task(attempt.task)?.isOver(attempt.token) != false
                // Rank 0 starts first, so if it never did, no rank ran.
                let mayHaveRun = !isOver || all.first?.attempt?.started != nil
                let ranks = all.filter {
                    numbers.contains($0.number) && (mayHaveRun || $0.hasContainer)
                }
                return ((ranks, isOver), ranks.allSatisfy(\.hasContainer) ? [] : [attempt.task])
            }
            if isOver || !query.follows || query.isPast || ranks.allSatisfy(\.hasContainer) {
                return ranks
            }
            try await send([], write)
        }
    }

    /// Sends `frames`, attaching the log cursor to the last; sends a keepalive if `frames` is
    /// empty.
    private mutating func send(_ frames: [LogFrame], _ write: Response.Write) async throws {
        try Task.checkCancellation()
        var buffer = ByteBuffer()
        for (index, var frame) in frames.enumerated() {
            if plainLines == nil {
                if index == frames.count - 1 { frame.cursor = cursor?.text }
                try buffer.write(json: frame)
            } else if let data = frame.data, let rank = frame.rank {
                // Treat a rank's stdout and stderr as separate writers, so lines do not mix.
                let writer = 2 * rank + (frame.stream == "stderr" ? 1 : 0)
                buffer.writeBytes(plainLines?.take(Array(data), of: writer) ?? [])
            } else if frame.rank == nil {
                buffer.writeBytes(plainLines?.finish(endsLine: frame.isNewAttempt == true) ?? [])
            }
        }
        if plainLines == nil || buffer.readableBytes > 0 { try await write(buffer.takeLines()) }
    }

    /// Sends the last frame.
    ///
    /// A plain-text reply can't carry an error, so it is aborted if a read failed.
    private mutating func finish(with last: LogFrame, _ write: Response.Write) async throws {
        try await send([last], write)
        if plainLines != nil, let failure { throw failure }
    }
}

extension TaskStatus {
    /// The first attempt after `known` that has containers; the newest if `known` is `nil`.
    fileprivate func loggedAttempt(after known: FencingToken?) -> FencingToken? {
        let tokens = attempts.filter(\.hasContainer).map(\.token)
        guard let known else { return tokens.last }
        return tokens.first { $0 > known }
    }
}

extension AttemptStatus {
    fileprivate var hasContainer: Bool {
        started != nil || [.starting, .running, .failed, .complete].contains(phase)
    }
}

extension RankStatus {
    /// Whether the rank's claim got a container or was canceled, and so may have a log.
    fileprivate var hasContainer: Bool {
        attempt.map { $0.hasContainer || $0.phase == .canceled } == true
    }
}
