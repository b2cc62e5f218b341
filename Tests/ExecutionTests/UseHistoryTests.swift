import Model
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

/// Tests the history of CPU and memory use: what a node stores, and how other nodes fetch it.
@Suite struct UseHistoryTests {
    private func time(_ seconds: Int) -> WallTime { WallTime(milliseconds: Int64(seconds) * 1_000) }

    private func container(_ number: Int) -> ContainerID {
        ContainerID(
            task: FileCluster.task(UInt64(number)), token: FencingToken(generation: 1, index: 1))
    }

    private func use(_ number: Int, cpu: UInt32 = 1_000, memory: UInt64 = 5) -> MeasuredUse {
        MeasuredUse(
            container: container(number), resources: Resources(cpuMillis: cpu, memoryBytes: memory))
    }

    @Test func `six hours of history are kept, with mean CPU and peak memory`() {
        var history = UseHistory()
        for second in stride(from: 0, to: 21_600, by: 2) {
            let cpu: UInt32 = second.isMultiple(of: 4) ? 2_000 : 0
            history.record(
                [use(1, cpu: cpu, memory: second == 62 ? 900 : 5), use(2)], at: time(second))
        }
        let all = history.answer(UseQuery(container: container(1)), at: time(21_600))
        #expect(all.intervalSeconds == 60)
        #expect(all.samples.map(\.time) == (0..<360).map { time($0 * 60) })
        #expect(Set(all.samples.map(\.value.cpuMillis)) == [1_000])
        #expect(all.samples.prefix(3).map(\.value.memoryBytes) == [5, 900, 5])
        let sum = history.answer(UseQuery(container: nil, rangeSeconds: 60), at: time(21_600))
        #expect(sum.intervalSeconds == 2 && sum.samples.count == 30)
        #expect(sum.samples.prefix(2).map(\.value.cpuMillis) == [3_000, 1_000])
    }

    @Test func `a history is bounded, and ends where its container did`() {
        var history = UseHistory()
        for hour in 0..<(70 * 24) { history.record([use(1)], at: time(hour * 3_600)) }
        let end = time(70 * 86_400)
        let all = history.answer(UseQuery(container: container(1)), at: end)
        #expect(all.samples.count == TimeSeries<Resources>.samplesMax)
        #expect(all.samples.first?.time == time(10 * 86_400))
        let recent = UseQuery(container: container(1), rangeSeconds: 60)
        #expect(history.answer(recent, at: end).samples.isEmpty)
    }

    @Test func `short tasks evict each other's history, but not a long or running task's`() {
        var history = UseHistory()
        for second in stride(from: 0, to: 3_600, by: 60) {
            history.record([use(1)], at: time(second))
        }
        let short = 10..<(10 + 2 * UseHistory.endedMax)
        for number in short { history.record([use(2), use(number)], at: time(3_600 + 2 * number)) }
        let kept = ([1, 2] + short).filter {
            !history.answer(UseQuery(container: container($0)), at: time(9_000)).samples.isEmpty
        }
        #expect(kept == [1, 2] + short.suffix(UseHistory.endedMax))
    }

    @Test func `any node reads a history, and a silent holder is reported`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let ids = try (0..<3).map { try cluster.node($0) { $0.id } }
        func ask(_ holder: Int, _ container: ContainerID? = nil, at index: Int = 0) -> NodeReply? {
            cluster.reply(index, .useHistory(ids[holder], UseQuery(container: container)))
        }
        func cores(_ reply: NodeReply?) -> [UInt32]? {
            guard case .useHistory(let series) = reply else { return nil }
            return series.samples.map(\.value.cpuMillis)
        }
        cluster.tell(1, .housekeeping)
        cluster.run(for: .seconds(2))
        cluster.tell(1, .containersMeasured([use(1, cpu: 700), use(2, cpu: 100)]))
        #expect(cores(ask(1)) == [0, 800])
        #expect(cores(ask(1, container(1))) == [700])
        #expect(cores(ask(1, container(1), at: 1)) == [700])
        #expect(cores(ask(2, container(1))) == [])

        cluster.loses = { sender, _, packet in sender == 1 && packet.hasPrefix("node use") }
        let query = NodeRequest.useHistory(ids[1], UseQuery(container: nil))
        let waiting = (0..<HistoryRelay.queriesMax).map { _ in cluster.ask(0, query) }
        #expect(ask(1)?.refusal?.code == .overloaded)
        cluster.run(for: HistoryRelay.answerWait)
        #expect(waiting.allSatisfy { cluster.replies[$0]?.refusal?.code == .unavailable })
        #expect(cores(ask(2)) == [])
    }

    @Test func `a peer's history may have as many samples as a series, and no more`() throws {
        let sample = TimeSeries.Sample(time: time(1), value: use(1).resources)
        var series = TimeSeries(
            intervalSeconds: 2,
            samples: Array(repeating: sample, count: TimeSeries<Resources>.samplesMax))
        let full = UseMessage.history(MeasureID(1), series)
        #expect(try UseMessage(decoding: full.encoded) == full)
        series.samples.append(sample)
        #expect(throws: CodecError.self) {
            try UseMessage(decoding: UseMessage.history(MeasureID(1), series).encoded)
        }
    }
}
