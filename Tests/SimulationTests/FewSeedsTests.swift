import Model
import SimulationHarness
import Testing

/// Two small runs of each workload under faults, quick enough to run for every change.
///
/// The slow suites in this folder search many seeds, until every path is taken and every mutation
/// is caught.
@Suite struct FewSeedsTests {
    struct Row: Sendable {
        let name: String
        let adjust: @Sendable (inout Scenario) -> Void
        /// Whether a run has exercised this workload.
        let isUsed: @Sendable (Counts) -> Bool

        init(
            _ name: String, _ adjust: @escaping @Sendable (inout Scenario) -> Void,
            isUsed: @escaping @Sendable (Counts) -> Bool
        ) {
            (self.name, self.adjust, self.isUsed) = (name, adjust, isUsed)
        }
    }

    private static func has(_ activity: FileActivity) -> @Sendable (Counts) -> Bool {
        { $0.files[activity] != nil }
    }

    private static let workloads: [Row] = [
        Row("files", { $0.fileScale = 6 }, isUsed: { !$0.files.isEmpty }),
        Row(
            "small disks", { ($0.fileScale, $0.hasSmallDisks) = (6, true) },
            isUsed: has(.resultReleased)),
        Row("software", { $0.softwareChance = 1 }, isUsed: has(.softwareRun)),
        Row("arrays", { $0.arrayShare = 1 }, isUsed: { !$0.arrays.isEmpty }),
        Row(
            "members", { ($0.arrayShare, $0.memberChance, $0.hasRetries) = (1, 1, true) },
            isUsed: { !$0.members.isEmpty }),
        Row("schedules", { $0.hasTimedWork = true }, isUsed: { !$0.time.isEmpty }),
        Row(
            "checkpoints", { ($0.checkpointChance, $0.checkpointShare) = (1, 0.6) },
            isUsed: has(.checkpointRecorded)),
        Row("devices", { $0.deviceChance = 1 }, isUsed: { $0.deviceAssignments > 0 }),
        // This workload submits arrays, which the simulator checks only if `arrayShare` is above
        // zero.
        Row(
            "bad machines",
            {
                ($0.hasBadMachines, $0.deviceChance, $0.arrayShare) = (true, 1, 0.2)
            }, isUsed: { $0.deviceAssignments > 0 }),
        Row("limits", { $0.limitChance = 1 }, isUsed: { $0.limitedClaims > 0 }),
        Row("requeues", { $0.requeueChance = 1 }, isUsed: { $0.updates[.requeued] != nil }),
        Row("updates", { $0.updateChance = 1 }, isUsed: { $0.updates[.accepted] != nil }),
        Row("messages", { $0.messageChance = 1 }, isUsed: { $0.updates[.delivered] != nil }),
        Row("drains", { $0.drainChance = 1 }, isUsed: { $0.drains > 0 }),
        Row("preemption", { $0.preemptionChance = 1 }, isUsed: { !$0.sharing.isEmpty }),
        Row("ranks", { $0.rankChance = 1 }, isUsed: { !$0.ranks.isEmpty }),
        Row(
            "pauses", { ($0.pauseChance, $0.longTaskShare) = (1, 1) },
            isUsed: { !$0.pauses.isEmpty }),
        Row(
            "slow start", { ($0.namesNoLimits, $0.hasLeftovers) = (true, true) },
            isUsed: { $0.idleMeasurements > 0 }),
        Row(
            "an upgrade",
            {
                ($0.isRollingUpgrade, $0.faultKinds, $0.isSwarm) = (
                    true, [.upgrade, .crash], false
                )
            },
            isUsed: { $0.packetsToOlderNodes > 0 }),
        Row("data sets", { $0.dataChance = 1 }, isUsed: has(.dataUsed)),
    ]

    @Test(arguments: workloads.indices)
    func `a few seeds of a workload keep the promises`(number: Int) {
        let workload = Self.workloads[number]
        // Each workload gets its own seeds, and so different faults.
        let reports = [2 * number + 1, 2 * number + 2].map { seed in
            var scenario = Scenario(seed: UInt64(seed), nodeCount: 3, taskCount: 25)
            (scenario.safetyPhase, scenario.awaitsCleanup) = (.seconds(15), false)
            (scenario.arrayShare, scenario.isRollingUpgrade) = (0, false)
            (scenario.hasLargeArray, scenario.hasHugeArray) = (false, false)
            workload.adjust(&scenario)
            return World.run(scenario)
        }
        #expect(reports.compactMap(\.violation?.message) == [], "\(workload.name)")
        #expect(reports.contains { workload.isUsed($0.counts) }, "\(workload.name)")
    }
}
