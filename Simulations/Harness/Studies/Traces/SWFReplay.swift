import Model

/// Turns the records of an `SWFLog` into jobs that a study's nodes can run, and counts what it changes.
struct SWFReplay {
    /// The jobs in the order of their submission, timed from the first of them.
    private(set) var jobs: [StudyTrace.Job] = []
    private(set) var changes = TraceChanges()
    private var taskCount = 0
    private let nodes: [Resources]
    /// The largest node.
    private let node: Resources
    private let wideJobs: WideJobs

    /// Converts the selected part of an SWF workload log into jobs that `nodes` can run.
    ///
    /// - Throws: A `StudyError` when the part is too large for a study.
    init(_ log: SWFLog, part: TracePart, nodes: [Resources], wideJobs: WideJobs) throws(StudyError)
    {
        self.nodes = nodes
        node =
            nodes.max { ($0.cpuMillis, $0.memoryBytes) < ($1.cpuMillis, $1.memoryBytes) } ?? .zero
        self.wideJobs = wideJobs
        var timed: [(submitted: Double, place: Int)] = []
        for (place, record) in log.records.enumerated() {
            guard let submitted = record.submitted, !record.isPartial else {
                changes.count(record.isPartial ? .partial : .noSubmission)
                continue
            }
            if submitted < timed.last?.submitted ?? 0 { changes.count(.unsorted) }
            timed.append((submitted, place))
        }
        timed.sort { $0 < $1 }
        var first: Double?
        for (submitted, place) in timed {
            guard part.contains(.seconds(submitted - timed[0].submitted), taken: jobs.count) else {
                changes.count(.outside)
                continue
            }
            guard var job = try job(log.records[place]) else { continue }
            let offset = submitted - (first ?? submitted)
            guard offset <= StudyTrace.secondsMax else {
                throw SWFReplay.tooLarge("lasts more than \(Int(StudyTrace.secondsMax)) seconds")
            }
            first = first ?? submitted
            job.submitted = Int64(offset * 1e9)
            jobs.append(job)
        }
    }

    /// Converts a record to a job; `nil` if the replay leaves the record out.
    private mutating func job(_ record: SWFLog.Record) throws(StudyError) -> StudyTrace.Job? {
        if record.isCanceled, record.runTime ?? 0 == 0 { return leaveOut(.neverStarted) }
        guard let runTime = record.runTime else { return leaveOut(.noRunTime) }
        guard let processors = record.processors else { return leaveOut(.noProcessors) }
        let cores = Int(node.cpuMillis / 1_000)
        let count = (processors + cores - 1) / cores
        let cpuMillis = processors * 1_000 / count
        let hasRanks = count > 1 && wideJobs == .ranks
        if hasRanks {
            let fitting = nodes.count { $0.cpuMillis >= cpuMillis }
            guard count <= fitting, RankSpec.counts.contains(count) else {
                return leaveOut(.tooWide)
            }
            changes.count(.ranks)
        } else if count > 1 {
            guard wideJobs == .split else { return leaveOut(.dropped) }
            changes.count(.split)
        }
        taskCount += count
        guard taskCount <= StudyTrace.taskCountMax else {
            throw SWFReplay.tooLarge("has more than \(StudyTrace.taskCountMax) tasks")
        }
        if runTime < 1 { changes.count(.instant) }
        if record.user == nil { changes.count(.noUser) }
        if record.followsAnother { changes.count(.dependent) }
        var job = StudyTrace.Job(
            submitted: 0,
            services: Array(repeating: Int64(max(runTime, 1) * 1e9), count: hasRanks ? 1 : count),
            demand: demand(of: record, cpuMillis: cpuMillis),
            user: record.user.map { "user\($0)" } ?? "")
        if hasRanks { job.nodeCount = count }
        if let requested = record.requestedTime {
            if runTime > requested { changes.count(.overran) }
            job.timeout = Int64(min(max(requested, runTime), StudyTrace.secondsMax) * 1e9)
        } else {
            changes.count(.noTimeout)
        }
        return job
    }

    private mutating func demand(of record: SWFLog.Record, cpuMillis: Int) -> Resources {
        if record.kibibytesPerProcessor == nil { changes.count(.noMemory) }
        let bytes = (record.kibibytesPerProcessor ?? 0) * 1_024 * Double(cpuMillis) / 1_000
        let isCut = bytes > Double(node.memoryBytes)
        if isCut { changes.count(.memoryCut) }
        return Resources(
            cpuMillis: UInt32(cpuMillis), memoryBytes: isCut ? node.memoryBytes : UInt64(bytes))
    }

    private mutating func leaveOut(_ reason: TraceChanges.Change) -> StudyTrace.Job? {
        changes.count(reason)
        return nil
    }

    private static func tooLarge(_ how: String) -> StudyError {
        StudyError(
            "the trace \(how); take a part with trace_for or trace_jobs (--for or --max-jobs in "
                + "simulate replay)")
    }
}
