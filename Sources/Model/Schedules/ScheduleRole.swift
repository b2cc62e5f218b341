/// A task record's role in a schedule.
package indirect enum ScheduleRole: Hashable, Sendable {
    /// The schedule itself; it never runs.
    case schedule(ScheduleSpec)
    /// A scheduled run: the cron expression's `number`-th match (from 1), at the time `due`.
    case run(schedule: TaskID, number: UInt64, due: LocalMinute)
    /// A run that a user has asked for.
    case manualRun(schedule: TaskID)
    /// The run for a local time that repeats after a clock change.
    case repeatedRun(schedule: TaskID, due: LocalMinute)
}

extension TaskSpec {
    /// The `ScheduleSpec`, if this record is a schedule.
    package var schedule: ScheduleSpec? {
        get { if case .schedule(let schedule) = scheduleRole { schedule } else { nil } }
        set { scheduleRole = newValue.map { .schedule($0) } }
    }

    /// The schedule that this is a run of.
    package var owningSchedule: TaskID? {
        switch scheduleRole {
        case .run(let schedule, _, _), .manualRun(let schedule), .repeatedRun(let schedule, _):
            schedule
        case .schedule, nil: nil
        }
    }

    /// The local time at which the run is due, if this record is a scheduled run.
    package var due: DueTime? {
        switch scheduleRole {
        case .run(_, _, let minute): DueTime(minute)
        case .repeatedRun(_, let minute): DueTime(minute, isRepeat: true)
        case .schedule, .manualRun, nil: nil
        }
    }

    /// Adds `MAGPIE_DUE_TIME` to a run's environment; the user's own setting wins.
    package func withDueTime(_ time: WallTime) -> TaskSpec {
        guard owningSchedule != nil else { return self }
        var spec = self
        spec.environment.insert("MAGPIE_DUE_TIME=\(time)", at: 0)
        return spec
    }
}

extension ScheduleRole: WireCodable {
    /// Writes the role's number and its content.
    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .schedule(let schedule):
            writer.byte(1)
            schedule.encode(into: &writer)
        case .run(let schedule, let number, let due):
            writer.byte(2)
            schedule.encode(into: &writer)
            writer.varint(number)
            due.encode(into: &writer)
        case .manualRun(let schedule):
            writer.byte(3)
            schedule.encode(into: &writer)
        case .repeatedRun(let schedule, let due):
            writer.byte(4)
            schedule.encode(into: &writer)
            due.encode(into: &writer)
        }
    }

    package init(from reader: inout ByteReader) throws(CodecError) {
        switch try reader.byte() {
        case 1: self = .schedule(try ScheduleSpec(from: &reader))
        case 2:
            let schedule = try TaskID(from: &reader)
            let number = try reader.varint(max: UInt64(LocalMinute.values.upperBound))
            guard number > 0 else { throw .malformed }
            self = .run(schedule: schedule, number: number, due: try LocalMinute(from: &reader))
        case 3: self = .manualRun(schedule: try TaskID(from: &reader))
        case 4:
            let schedule = try TaskID(from: &reader)
            self = .repeatedRun(schedule: schedule, due: try LocalMinute(from: &reader))
        default: throw .malformed
        }
    }
}
