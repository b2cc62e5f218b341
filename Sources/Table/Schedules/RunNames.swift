package import Model

/// The IDs and birth dots of a schedule's runs, which all nodes derive identically.
///
/// They depend neither on time zone data nor on `ScheduleSpec.start`, which may differ between
/// nodes after a resubmission. A dot's sequence counts the cron matches since 1970, so consecutive
/// runs have consecutive dots.
///
/// When daylight saving repeats an hour, its second runs use a separate series of IDs and dots.
package struct RunNames: Hashable, Sendable {
    /// The schedule's ID.
    package let schedule: TaskID
    /// Whether the IDs are for runs in the second occurrence of an hour that DST repeats.
    package let areRepeats: Bool
    /// The value that stands for the boot ID in the runs' submission dots.
    package let origin: UInt64

    /// A sequence number above every run's; once it is collected, the schedule has no more runs.
    package static let endSequence = UInt64(LocalMinute.values.upperBound) + 1

    /// Prepares to derive the IDs and submission dots of a schedule's runs.
    package init(schedule: TaskID, areRepeats: Bool = false) {
        self.schedule = schedule
        self.areRepeats = areRepeats
        origin = RunNames.hash(schedule, areRepeats ? -2 : -1).high
    }

    /// A run's ID: a version 8 UUID whose timestamp is the local due time, read as UTC.
    ///
    /// When daylight saving repeats an hour, the repeated runs get timestamps in that hour's last
    /// second, so that they sort after the original runs.
    package func id(due: LocalMinute) -> TaskID {
        let bits = RunNames.hash(schedule, areRepeats ? -3 - due.value : due.value)
        let (hour, minute) = UInt64(clamping: due.value).quotientAndRemainder(dividingBy: 60)
        let time = hour &* 3_600_000 &+ (areRepeats ? 3_599_000 + minute : minute * 60_000)
        let high = time << 16 | 0x8000 | bits.high & 0x0FFF
        return TaskID(Wide128(high: high, low: 1 << 63 | bits.low >> 2))
    }

    /// The submission dot of the run with this sequence number.
    package func birth(_ sequence: UInt64) -> BirthDot {
        BirthDot(origin: BootID(origin), sequence: sequence)
    }

    /// Whether a submission is valid for `id`: a scheduled run's ID and dot origin must be those
    /// derived from its schedule.
    static func fits(_ submission: TaskRecord.Submission, _ id: TaskID) -> Bool {
        guard let due = submission.spec.due, let schedule = submission.spec.owningSchedule else {
            return true
        }
        let names = RunNames(schedule: schedule, areRepeats: due.isRepeat)
        let birth = submission.birth
        return id == names.id(due: due.minute) && birth.origin.value == names.origin
            && birth.sequence < endSequence
    }

    private static func hash(_ schedule: TaskID, _ minute: Int64) -> Wide128 {
        Wide128(hashing: "magpie schedule run", schedule, UInt64(bitPattern: minute))
    }
}
