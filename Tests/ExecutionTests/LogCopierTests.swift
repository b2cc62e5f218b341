import Model
import TestSupport
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

@Suite struct LogCopierTests {
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let peers = [NodeID(Wide128(high: 1, low: 1)), NodeID(Wide128(high: 2, low: 2))]

    private func container(_ number: UInt64) -> ContainerID {
        ContainerID(
            task: TaskID(Wide128(high: 9, low: number)),
            token: FencingToken(generation: 1, index: number))
    }

    private func chunk(
        from begin: UInt64, to end: UInt64, size: Int = 4, isEnd: Bool = false
    ) -> LogChunk {
        let entry = LogEntry(
            stream: .stdout, time: WallTime(milliseconds: 1),
            bytes: Array(repeating: 65, count: size), endOffset: end)
        return LogChunk(
            entries: [entry], begin: LogCursor(segment: 0, offset: begin),
            next: LogCursor(segment: 0, offset: end), isEnd: isEnd)
    }

    @Test func `a log is read, sent, and then read on from the acknowledged offset`() {
        var copier = LogCopier(at: start)
        let id = container(1)
        let step1 = copier.add(id, at: start)
        #expect(step1)
        let step2 = copier.add(id, at: start)
        #expect(!step2)
        let step3 = copier.due(id, targets: peers, at: start)
        #expect(step3 == .read(.newest(after: .beginning)))
        let first = chunk(from: 0, to: 50)
        let step4 = copier.read(id, first, targets: peers, at: start)
        #expect(step4 == .send(peers))
        let step5 = copier.kept(id, by: peers[0], upTo: first.next, at: start)
        #expect(step5 == .idle)
        let afterPause = start + LogCopier.interval
        let step6 = copier.kept(id, by: peers[1], upTo: first.next, at: start)
        #expect(step6 == .wait(until: afterPause))
        let step7 = copier.due(id, targets: peers, at: start)
        #expect(step7 == .idle)
        let step8 = copier.due(id, targets: peers, at: afterPause)
        #expect(step8 == .read(.newest(after: first.next)))
        let last = chunk(from: 50, to: 90, isEnd: true)
        let step9 = copier.read(id, last, targets: peers, at: afterPause)
        #expect(step9 == .send(peers))
        _ = copier.kept(id, by: peers[1], upTo: last.next, at: afterPause)
        _ = copier.kept(id, by: peers[0], upTo: last.next, at: afterPause)
        #expect(copier.count == 0)
    }

    @Test func `a peer that has not answered gets a resend, and a new peer gets all`() throws {
        var copier = LogCopier(at: start)
        let id = container(1)
        _ = copier.add(id, at: start)
        _ = copier.due(id, targets: peers, at: start)
        let first = chunk(from: 0, to: 50)
        _ = copier.read(id, first, targets: peers, at: start)
        _ = copier.kept(id, by: peers[0], upTo: first.next, at: start)
        let due = try #require(copier.answersDue(id))
        let step10 = copier.due(id, targets: peers, at: due)
        #expect(step10 == .read(.newest(after: .beginning)))
    }

    @Test func `an unsolicited answer changes nothing`() {
        var copier = LogCopier(at: start)
        let id = container(1)
        _ = copier.add(id, at: start)
        _ = copier.due(id, targets: peers, at: start)
        _ = copier.read(id, chunk(from: 0, to: 50), targets: [peers[0]], at: start)
        let other = LogCursor(segment: 0, offset: 99)
        let step11 = copier.kept(id, by: peers[0], upTo: other, at: start)
        #expect(step11 == .idle)
        let next = LogCursor(segment: 0, offset: 50)
        let step12 = copier.kept(id, by: peers[1], upTo: next, at: start)
        #expect(step12 == .idle)
        let step13 = copier.kept(container(2), by: peers[0], upTo: next, at: start)
        #expect(step13 == .idle)
        #expect(copier.answersDue(id) != nil)
    }

    /// Adds a log to the copier, and retries with no peers available until the copier gives up.
    private func giveUp(_ id: ContainerID, in copier: inout LogCopier) {
        _ = copier.add(id, at: start)
        var now = start
        for _ in 0..<LogCopier.failuresMax {
            #expect(copier.count == 1)
            guard case .wait(let until) = copier.due(id, targets: [], at: now) else {
                Issue.record("nobody is there to send to")
                return
            }
            now = until
        }
        let step14 = copier.due(id, targets: [], at: now)
        #expect(step14 == .idle)
        #expect(copier.count == 0)
    }

    @Test func `a log whose peers never answer is given up until other peers appear`() {
        var copier = LogCopier(at: start)
        giveUp(container(1), in: &copier)
        giveUp(container(2), in: &copier)
        copier.remove(container(1))
        let resumed = copier.resume(at: start)
        #expect(resumed == [container(2)])
        let step = copier.due(container(2), targets: peers, at: start)
        #expect(step == .read(.newest(after: .beginning)))
        let again = copier.resume(at: start)
        #expect(again.isEmpty)
    }

    @Test(.slow)
    func `a bounded number of abandoned logs is remembered, and resumed in batches`() {
        var copier = LogCopier(at: start)
        for number in 0...UInt64(LogCopier.givenUpMax) { giveUp(container(number), in: &copier) }
        var resumed: [ContainerID] = []
        for _ in 0..<(LogCopier.givenUpMax / LogCopier.resumedMax + 1) {
            let part = copier.resume(at: start)
            #expect(part.count <= LogCopier.resumedMax)
            resumed += part
        }
        #expect(resumed == (0..<UInt64(LogCopier.givenUpMax)).map(container))
    }

    @Test func `logs at the bound are copied and one past it is not`() {
        var copier = LogCopier(at: start)
        for number in 0..<UInt64(LogCopier.logsMax) {
            let step15 = copier.add(container(number), at: start)
            #expect(step15)
        }
        let step16 = copier.add(container(UInt64(LogCopier.logsMax)), at: start)
        #expect(!step16)
        copier.remove(container(0))
        let step17 = copier.add(container(UInt64(LogCopier.logsMax)), at: start)
        #expect(step17)
    }

    @Test func `many busy logs together stay within the rate limit`() {
        var copier = LogCopier(at: start)
        let size = 64 << 10
        var now = start
        var sent = 0
        var place: [UInt64: UInt64] = [:]
        for number in 0..<50 { _ = copier.add(container(UInt64(number)), at: start) }
        // Every log always has a full excerpt to send, and every peer answers at once.
        for _ in 0..<200 {
            now = now + .milliseconds(100)
            for number in 0..<UInt64(50) {
                let id = container(number)
                guard case .read = copier.due(id, targets: peers, at: now) else { continue }
                let from = place[number] ?? 0
                let part = chunk(from: from, to: from + 70_000, size: size)
                guard case .send(let targets) = copier.read(id, part, targets: peers, at: now)
                else { continue }
                sent += size * targets.count
                place[number] = from + 70_000
                for peer in targets { _ = copier.kept(id, by: peer, upTo: part.next, at: now) }
            }
        }
        let seconds = 20
        let most = LogCopier.burstBytes + seconds * LogCopier.bytesPerSecond + 4 * size
        #expect(sent <= most)
        #expect(sent > most / 2)
        #expect(place.count == 50, "every log has its turn")
    }
}

/// What a log read returns when the node that has the log does not answer.
@Suite struct CopyAnswerTests {
    struct Row: CustomTestStringConvertible, Sendable {
        let testDescription: String
        var begin: UInt64 = 5
        var text: String = ""
        var isEnd = false
        /// Whether the log's copy is complete enough to answer reads even while the node with the
        /// original log is alive.
        let isWhole: Bool
    }

    @Test(arguments: [
        Row(testDescription: "what follows", text: "a", isWhole: true),
        Row(testDescription: "the end", isEnd: true, isWhole: true),
        Row(testDescription: "something later", begin: 6, text: "a", isWhole: false),
        Row(testDescription: "nothing more", isWhole: false),
    ])
    func `a complete copy is served in place of a slow node's log`(row: Row) throws {
        let node = try NodeRig().node
        let start = LogCursor(segment: 0, offset: 5)
        let entry = LogEntry(
            stream: .stdout, time: WallTime(milliseconds: 0), bytes: Array(row.text.utf8))
        let gone = NodeID(Wide128(high: 9, low: 9))
        for holder in [node.id, gone] {
            let read = LogRead(
                request: RequestID(1),
                container: ContainerID(
                    task: TaskID(Wide128(high: 1, low: 1)),
                    token: FencingToken(generation: 1, index: 1)),
                holder: holder, start: .at(start))
            let best = LogChunk(
                entries: row.text.isEmpty ? [] : [entry],
                begin: LogCursor(segment: 0, offset: row.begin),
                next: LogCursor(segment: 0, offset: 9), isEnd: row.isEnd)
            var isGiven = false
            if case .log(let chunk, _) = read.reply(copy: best, node.table, node.membership) {
                isGiven = chunk.isCopy
            }
            #expect(isGiven == (row.isWhole || holder == gone))
        }
    }

    @Test(arguments: AttemptRow.Phase.allCases, [false, true])
    func `a copy without an end is marked as cut once the program has ended`(
        phase: AttemptRow.Phase, isEnd: Bool
    ) throws {
        var rig = try NodeRig()
        let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63))
        var spec = TaskSpec(command: ["true"])
        spec.constraints = ["elsewhere=1"]
        _ = rig.ask(.submit(spec, id: task, ack: .copies(1)))
        let row = AttemptRow(
            token: FencingToken(generation: 1, index: 9), session: SessionID(3),
            node: NodeID(Wide128(high: 9, low: 9)), phase: phase)
        rig.hear(row, of: task)
        let place = LogCursor(segment: 0, offset: 5)
        let read = LogRead(
            request: RequestID(1), container: ContainerID(task: task, token: row.token),
            holder: row.node, start: .at(place))
        let best = LogChunk(entries: [], next: place, isEnd: isEnd)
        var given: LogChunk?
        if case .log(let chunk, _) = read.reply(copy: best, rig.node.table, rig.node.membership) {
            given = chunk
        }
        #expect(given?.isEnd == true)
        #expect(given?.isCut == (!isEnd && [.failed, .complete].contains(phase)))
    }
}
