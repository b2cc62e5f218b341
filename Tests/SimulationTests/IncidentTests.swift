import Model
import SimulationHarness
import TestSupport
import Testing

/// Machine incidents during a study: losses, slowdowns and partitions.
@Suite struct IncidentTests {
    private func study(_ settings: [(String, String)]) throws -> FairnessStudy {
        var study = FairnessStudy(seed: 4, nodeCount: 5, taskCount: 60, load: 0.5)
        for (name, value) in settings { try study.set(name, to: value) }
        return study
    }

    private func seconds(_ span: StudyRun.Span?) -> Double {
        span.map { Double($0.to - $0.from) / 1e9 } ?? .nan
    }

    @Test(.slow) func `fast machines need less time, slow ones more`() throws {
        // One task of 10 s, submitted after 20 s.
        var alone = try study([
            ("nodes", "1"), ("cores", "1"), ("tasks", "1"), ("mean", "10"),
            ("service", "constant"), ("arrivals", "regular"), ("warmup", "0"),
        ])
        #expect(abs(seconds(World.study(alone).timeline.first) - 10) < 1e-6)
        try alone.set("incidents", to: "slow(at=25s, share=1, speed=0.5)")
        // Of 10 s of work, half is done before the slowdown, and the rest takes 10 s at half speed.
        #expect(abs(seconds(World.study(alone).timeline.first) - 15) < 0.1)
        try alone.set("incidents", to: "slow(at=25s, share=1, speed=0.5, for=4s)")
        #expect(abs(seconds(World.study(alone).timeline.first) - 12) < 0.1)
        try alone.set("incidents", to: "")
        try alone.set("speeds", to: "2")
        try alone.set("load", to: "0.25")
        #expect(abs(seconds(World.study(alone).timeline.first) - 5) < 1e-6)
    }

    @Test(.slow) func `tasks of lost machines run elsewhere`() throws {
        let study = try study([("incidents", "loss(at=20s, share=0.4)")])
        let result = World.study(study)
        #expect(result.violation == nil)
        #expect(result.timeline.count > 60)
        #expect(result[.reruns] == Double(result.timeline.count - 60))
        #expect(result[.rerunDelayMax] > 1)
        let lost = Set(0..<5).filter { node in
            !result.timeline.contains { $0.node == node && $0.from > 20_000_000_000 }
        }
        #expect(lost.count == 2)
    }

    @Test(.slow) func `few nodes ask for a lost machine's tasks before the lock frees them`()
        throws
    {
        var study = try study([
            ("nodes", "14"), ("tasks", "90"), ("mean", "60"),
            ("incidents", "loss(at=150s, share=0.3)"),
        ])
        var requests = 0.0
        for seed in 1...6 as ClosedRange<UInt64> {
            study.seed = seed
            let result = World.study(study)
            #expect(result.violation == nil)
            #expect(result[.reruns] > 0)
            requests += result[.lockRequests] / 6
        }
        // This test measures 1.9 lock requests per task. It would be 2.9 if all nodes asked for a
        // lost machine's tasks as soon as it looked dead.
        #expect(requests < 2.4, "\(requests)")
    }

    @Test(.slow) func `machines come back`() throws {
        let study = try study([
            ("incidents", "loss(at=15s, share=0.4, for=20s)"), ("tasks", "120"),
        ])
        let result = World.study(study)
        #expect(result.violation == nil)
        let working = Set(result.timeline.filter { $0.from > 40_000_000_000 }.map(\.node))
        #expect(working.count == 5)
    }

    @Test(.slow) func `partitioned machines go on when the partition heals`() throws {
        let study = try study([("incidents", "partition(at=10s, share=0.4, for=40s)")])
        let result = World.study(study)
        #expect(result.violation == nil)
        #expect(result.waits.count == World.countedTasks(of: study))
        #expect(result.measures[.reruns] != nil)
    }

    @Test(.slow) func `the same study gives the same result`() throws {
        let study = try study([("incidents", "loss(at=15s,for=10s),slow(at=5s,share=0.4)")])
        let first = World.study(study)
        let second = World.study(study)
        #expect(first.timeline == second.timeline)
        #expect(first.measures == second.measures)
    }

    @Test(arguments: ["loss", "slow(at=5s,share=0.25,for=2s,speed=0.25)", "partition(at=90s)"])
    func `incidents round-trip through text`(text: String) throws {
        #expect(try StudyIncident(text: text).text == text)
    }
}
