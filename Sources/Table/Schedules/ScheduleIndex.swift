package import Model

/// Which records of the table are schedules, and which are the runs of each.
package struct ScheduleIndex: Sendable {
    private struct Runs: Sendable {
        var all: Set<TaskID> = []
        var open: Set<TaskID> = []
    }

    /// How many ended runs of one schedule the history keeps.
    static let keptRunsMax = 100

    private(set) var schedules: Set<TaskID> = []
    private var runs: [TaskID: Runs] = [:]
    /// The run of each schedule that is due for collection, and stays for its files.
    var heldRuns: [TaskID: TaskID] = [:]
    /// The schedules with a run that has ended since the last call of `takeGrown`.
    private var grown: Set<TaskID> = []

    /// Indexes a record that is new or newly closed.
    mutating func update(_ record: TaskRecord) {
        guard let role = record.spec.scheduleRole else { return }
        switch role {
        case .schedule: schedules.insert(record.id)
        case .run(let schedule, _, _), .manualRun(let schedule), .repeatedRun(let schedule, _):
            runs[schedule, default: Runs()].all.insert(record.id)
            if record.close == nil {
                runs[schedule]?.open.insert(record.id)
            } else {
                runs[schedule]?.open.remove(record.id)
                grown.insert(schedule)
            }
        }
    }

    mutating func remove(_ id: TaskID, _ spec: TaskSpec) {
        if spec.schedule != nil { schedules.remove(id) }
        guard let schedule = spec.owningSchedule else { return }
        runs[schedule]?.all.remove(id)
        runs[schedule]?.open.remove(id)
        if runs[schedule]?.all.isEmpty == true { runs[schedule] = nil }
    }

    /// Returns the schedules with a run that has ended since the last call, sorted by ID.
    mutating func takeGrown() -> [TaskID] {
        defer { grown = [] }
        return grown.sorted()
    }

    /// The IDs of a schedule's runs, in ascending order.
    func runs(of schedule: TaskID) -> [TaskID] { runs[schedule]?.all.sorted() ?? [] }

    /// The IDs of a schedule's unclosed runs, in ascending order.
    package func openRuns(of schedule: TaskID) -> [TaskID] { runs[schedule]?.open.sorted() ?? [] }

    /// How many ended runs each schedule keeps, so that runs fill about a quarter of the history.
    func keptRunCount(historyCount: Int) -> Int {
        min(max(historyCount / 4 / max(runs.count, 1), 2), ScheduleIndex.keptRunsMax)
    }
}
