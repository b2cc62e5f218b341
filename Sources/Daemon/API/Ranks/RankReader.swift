import Cluster
import ControlAPI
import Model

/// Reads the output of one rank in one attempt.
///
/// Unavailable output becomes a notice, so one failed node does not hide the other ranks.
struct RankReader: Sendable {
    let rank: RankStatus
    /// Where the next excerpt begins; `nil` for the query's start.
    private(set) var place: LogCursor?
    private(set) var isDone = false
    /// Why the rest of the output is missing.
    private(set) var failure: Refusal?

    /// Rank 0's container ID, which identifies the attempt.
    private let attempt: ContainerID
    private let query: LogQuery
    private let source: LogSource
    /// Where a non-following reader stops: the log's end at its first read.
    private var end: LogCursor?
    /// When the attempt was first seen to be over while this rank's node did not answer.
    private var overSince: Instant?
    private var isCopyTold = false

    /// How long to wait before rereading the log of a rank that has not started or is unreachable.
    private static let retryInterval: Duration = .milliseconds(200)
    /// How long to wait for the output of an ended rank whose node is unreachable.
    private static let absenceMax: Duration = .seconds(20)

    init(
        _ rank: RankStatus, in attempt: ContainerID, from place: LogCursor?, _ query: LogQuery,
        _ driver: NodeDriver
    ) {
        (self.rank, self.attempt, self.place, self.query) = (rank, attempt, place, query)
        source = LogSource(driver: driver, task: rank.id)
    }

    /// The next frames; when following, empty after `APIPaths.silenceMax` without output.
    mutating func next() async throws -> [LogFrame] {
        guard let token = rank.attempt?.token else {
            return giveUp(Refusal(.notFound, "this node does not know where it ran"))
        }
        do {
            return try await read(token)
        } catch let refusal as Refusal {
            guard query.follows, refusal.code != .notFound, !query.isPast else {
                return giveUp(refusal)
            }
            if let overSince, refusal.code != .overloaded {
                let isLost = try await source.driver.read { [attempt, rank] in
                    $0.ranks(of: attempt.task, attempt: attempt.token)
                        .contains { [0, rank.number].contains($0.number) && $0.state == .lost }
                }
                if isLost || NodeDriver.now - overSince > Self.absenceMax { return giveUp(refusal) }
            }
            try await pause()
            return []
        }
    }

    private mutating func read(_ token: FencingToken) async throws -> [LogFrame] {
        let start = place.map(LogStart.at) ?? query.start
        let (chunk, found) = try await source.excerpt(
            of: token, from: start, wait: query.wait(atMost: APIPaths.silenceMax))
        if !query.follows, end == nil, !chunk.isEnd, !chunk.isCopy, !chunk.entries.isEmpty {
            end = try await source.excerpt(of: token, from: .end).chunk.next
        }
        place = chunk.next
        let (entries, isPast) = query.filter.apply(to: chunk.entries)
        // The original log may continue past a copy's end: the rank's daemon may be restarting.
        let isStalled = chunk.entries.isEmpty && (found == nil || chunk.isCopy)
        // The log's copy is truncated but the rank's node reported an exit, so wait: that node
        // should soon be reachable.
        let patience = chunk.isCut ? LogSource.returnTimeMax : .zero
        let isGivenUp = isStalled && overSince.map { NodeDriver.now - $0 >= patience } == true
        isDone =
            isPast || chunk.isEnd && !chunk.isCopy || isGivenUp
            || chunk.entries.isEmpty && (!query.follows || query.isPast)
            || end.map { chunk.next >= $0 } == true
        if isStalled, !isDone { try await pause() }

        var frames: [LogFrame] = []
        if chunk.isCopy, !isCopyTold { frames.append(notice(LogPage.copyNotice, hasGap: nil)) }
        isCopyTold = chunk.isCopy
        if chunk.hasGap(after: start) { frames.append(notice(LogPage.gapNotice)) }
        for run in LogPage.runs(of: entries, areTimed: query.hasTimes) {
            frames.append(LogFrame(run))
            frames[frames.count - 1].rank = rank.number
        }
        if isDone, chunk.isCut { frames.append(notice(LogPage.doubtNotice)) }
        return frames
    }

    private mutating func pause() async throws {
        try await Task.sleep(for: Self.retryInterval)
        guard overSince == nil else { return }
        let task = try await source.driver.read { [attempt] in $0.task(attempt.task) }
        if task?.isOver(attempt.token) != false { overSince = NodeDriver.now }
    }

    private mutating func giveUp(_ refusal: Refusal) -> [LogFrame] {
        (isDone, failure) = (true, refusal)
        return [notice(refusal.message)]
    }

    private func notice(_ text: String, hasGap: Bool? = true) -> LogFrame {
        LogFrame(notice: "rank \(rank.number): \(text)", hasGap: hasGap, rank: rank.number)
    }
}
