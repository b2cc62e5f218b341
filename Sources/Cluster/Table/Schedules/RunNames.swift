package import Model

/// The IDs and births of a schedule's runs, which all nodes derive alike.
///
/// Neither depends on time zone data, or on `ScheduleSpec.start`: a client that repeats a submission
/// may get another start from each node. A birth's sequence counts the expression's matches since
/// 1970, so the births of consecutive runs form one interval.
package struct RunNames: Hashable, Sendable {
    /// The schedule.
    package let schedule: TaskID
    /// The origin of its runs' births.
    package let origin: UInt64

    /// A sequence above that of every run; it is collected with the run that ends the schedule.
    static let endSequence = UInt64(LocalMinute.values.upperBound) + 1

    /// Derives the names for a schedule.
    package init(schedule: TaskID) {
        self.schedule = schedule
        origin = RunNames.hash(schedule, -1).high
    }

    /// The ID of the run that is due at a local time: a UUID of version 8 with that time, read as UTC.
    package func id(due: LocalMinute) -> TaskID {
        let bits = RunNames.hash(schedule, due.value)
        let high = (UInt64(clamping: due.value) &* 60_000) << 16 | 0x8000 | bits.high & 0x0FFF
        return TaskID(Wide128(high: high, low: 1 << 63 | bits.low >> 2))
    }

    func birth(_ sequence: UInt64) -> BirthDot {
        BirthDot(origin: BootID(origin), sequence: sequence)
    }

    /// Whether a submission may stand under an ID: a run must have its derived ID and origin.
    static func fits(_ submission: TaskRecord.Submission, _ id: TaskID) -> Bool {
        guard case .run(let schedule, _, let due) = submission.spec.scheduleRole else {
            return true
        }
        let (names, birth) = (RunNames(schedule: schedule), submission.birth)
        return id == names.id(due: due) && birth.origin.value == names.origin
            && birth.sequence < endSequence
    }

    private static func hash(_ schedule: TaskID, _ minute: Int64) -> Wide128 {
        Wide128(hashing: "magpie schedule run", schedule, UInt64(bitPattern: minute))
    }
}
