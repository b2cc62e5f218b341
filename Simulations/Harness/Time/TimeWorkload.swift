import Model

/// Randomly chooses a run's schedules, task start times and clock errors.
///
/// It has its own random generator, so it does not affect the run's other random choices.
struct TimeWorkload {
    /// A scheduled event of the workload.
    enum Step {
        /// The simulated client that owns a schedule polls the schedule's status, and requests any
        /// change that is due.
        case tend(Int)
        /// A machine's wall clock jumps.
        case jump(Int)
        /// A daemon reads its wall clock, as it does after each request about a schedule.
        case readClock(Int)
    }

    /// The generator for all random choices about clocks, schedules and start times.
    var random: SeededGenerator
    /// The schedules' time zone; `nil` in a run without schedules and start times.
    var zone: FastZone?
    var schedules: [ScheduleLedger] = []
    /// The schedule index and spec of each scheduled run that is in some node's table.
    var runs: [TaskID: (schedule: Int, spec: TaskSpec)] = [:]
    /// The machines whose clocks jump.
    private(set) var wrongClocks: [Int] = []
    /// Whether most clocks may be wrong, by up to `majorityError`.
    private var isMajorityWrong = false

    /// How far a correct wall clock may be ahead of true time.
    static let rightSkewMax: Duration = .milliseconds(500)
    private static let majorityError: Duration = .seconds(20)
    /// The wall clock errors to inject; the smallest is within the nodes' tolerance, and the
    /// largest is a year.
    private static let errorSeconds = [8, 15, 90, 3_600, 365 * 86_400]
    private static let delayedShare = 0.08

    init(seed: UInt64) {
        random = SeededGenerator(seed: Digest.mix(Digest.mix(Digest.start, 3), seed))
    }

    /// The error bound that a majority of the wall clocks stays within, not counting drift.
    var errorOfMost: Duration {
        guard !wrongClocks.isEmpty else { return .zero }
        return isMajorityWrong ? TimeWorkload.majorityError : TimeWorkload.rightSkewMax
    }

    // MARK: Clocks

    /// Chooses which machines have wrong clocks: usually a minority, occasionally all.
    mutating func drawWrongClocks(among count: Int) {
        isMajorityWrong = random.happens(0.15) || count < 3
        let wrongCount = isMajorityWrong ? count : 1 + random.index(below: (count - 1) / 2)
        wrongClocks = Array((0..<count).shuffled(using: &random).prefix(wrongCount))
    }

    /// Draws the small skew of a correct clock.
    mutating func rightSkew() -> Duration { random.duration(upTo: TimeWorkload.rightSkewMax) }

    /// Picks the error that a faulty wall clock will have after its next jump.
    ///
    /// If only a minority of clocks is faulty, each gets a different error. Faulty clocks that
    /// agreed could outvote the correct clocks while some machines are down, and Magpie guarantees
    /// nothing in that case.
    mutating func wrongSkew(of machine: Int) -> Duration {
        if isMajorityWrong { return TimeWorkload.majorityError * (random.index(below: 3) - 1) }
        guard !random.happens(0.25) else { return rightSkew() }
        let place = wrongClocks.firstIndex(of: machine) ?? 0
        let seconds = pick(TimeWorkload.errorSeconds) + place * 200
        return .seconds(random.happens(0.6) ? seconds : -seconds)
    }

    // MARK: Work

    /// Gives some tasks a start time, a little before or after their submission.
    mutating func delay(_ spec: inout TaskSpec, submitted: WallTime, scale: Double) {
        guard zone != nil, random.happens(TimeWorkload.delayedShare) else { return }
        spec.notBefore = submitted + (random.duration(upTo: .seconds(15) * scale) - .seconds(3))
    }

    /// Draws a schedule, and the times of its client's actions within `span` after `start`.
    mutating func drawSchedule(_ zone: FastZone, from start: Int64, span: Duration)
        -> ScheduleLedger
    {
        let interval = pick([1, 1, 1, 2, 3, 10] as [Int64])
        var spec = TaskSpec(
            command: [
                "sleep", "\(pick([0.2, 1, 4]) * random.fraction() * zone.period.seconds)",
            ]
                + (random.happens(0.15) ? ["3"] : []))
        spec.name = "schedule-\(schedules.count)"
        spec.resources = Resources(cpuMillis: 50, memoryBytes: 16 << 20)
        if random.happens(0.3) { spec.restart = .never }
        let isWildcard = schedules.count % 3 != 2
        spec.schedule = ScheduleSpec(
            cron: isWildcard ? "*/\(interval) * * * *" : "0-59/\(interval) 0-23 * * *",
            zone: FastZone.name, overlap: pick([.forbid, .allow]),
            deadline: interval == 10 ? .seconds(10) : nil)
        func time(_ share: Double) -> Int64 { start + (span * share).nanoseconds }
        let addAt = time(0.2 * random.fraction())
        var ledger = ScheduleLedger(
            id: drawID(at: addAt), spec: spec, interval: interval, zone: zone,
            repeats: isWildcard)
        ledger.addAt = addAt
        if random.happens(0.4) {
            let begin = 0.2 + 0.4 * random.fraction()
            ledger.pause = time(begin)..<time(begin + 0.4 * random.fraction())
        }
        if random.happens(0.4) { ledger.runNowAt = time(0.2 + 0.8 * random.fraction()) }
        if random.happens(0.3) { ledger.removeAt = time(0.4 + 0.6 * random.fraction()) }
        return ledger
    }

    mutating func drawID(at time: Int64) -> TaskID {
        TaskID(at: VirtualClock().wall(at: time), using: &random)
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[random.index(below: values.count)]
    }
}
