/// When a schedule's runs are due, and what happens when one cannot start on time.
///
/// The rest of the record's `TaskSpec`, its name included, describes each run.
package struct ScheduleSpec: Hashable, Sendable {
    /// What happens to a run that is due while an earlier one has not ended.
    package enum Overlap: UInt8, Sendable, CaseIterable {
        /// The run does not start until all earlier runs are closed.
        case forbid = 1
        /// The run starts alongside the earlier runs.
        case allow = 2
    }

    /// The cron expression, as the user wrote it.
    package var cron: String
    /// The name of an IANA time zone.
    package var zone: String
    /// Whether runs may overlap.
    package var overlap: Overlap
    /// How late a run may start; if `nil`, until the next run is due.
    package var deadline: Duration?
    /// The local time of submission; run 1 is the first cron match after it.
    package var start = LocalMinute(0)
    /// From this time on, a local time that occurs twice because clocks are set back triggers two
    /// runs.
    ///
    /// `nil` means never. The node sets this at submission.
    package var repeatsAfter: WallTime?

    /// The longest cron expression, in bytes.
    package static let cronSizeBytesMax = 1_024
    /// The longest name of a time zone, in bytes.
    package static let zoneSizeBytesMax = 64
    /// A bit in the `overlap` byte that means `repeatsAfter` follows; earlier releases reject it.
    private static let repeatsFlag: UInt8 = 0x80

    package init(
        cron: String, zone: String = "UTC", overlap: Overlap = .forbid, deadline: Duration? = nil
    ) {
        self.cron = cron
        self.zone = zone
        self.overlap = overlap
        self.deadline = deadline
    }
}

extension ScheduleSpec: WireCodable {
    package func encode(into writer: inout ByteWriter) {
        writer.string(cron)
        writer.string(zone)
        writer.byte(overlap.rawValue | (repeatsAfter == nil ? 0 : ScheduleSpec.repeatsFlag))
        writer.bool(deadline != nil)
        if let deadline { writer.signed(deadline.nanoseconds) }
        start.encode(into: &writer)
        repeatsAfter?.encode(into: &writer)
    }

    /// Decodes all properties, enforcing their size limits.
    package init(from reader: inout ByteReader) throws(CodecError) {
        cron = try reader.string(max: ScheduleSpec.cronSizeBytesMax)
        zone = try reader.string(max: ScheduleSpec.zoneSizeBytesMax)
        let policies = try reader.byte()
        guard let overlap = Overlap(rawValue: policies & ~ScheduleSpec.repeatsFlag) else {
            throw .malformed
        }
        self.overlap = overlap
        deadline = try reader.bool() ? .nanoseconds(try reader.signed()) : nil
        start = try LocalMinute(from: &reader)
        if policies & ScheduleSpec.repeatsFlag != 0 { repeatsAfter = try WallTime(from: &reader) }
    }
}
