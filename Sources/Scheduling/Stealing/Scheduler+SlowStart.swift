package import Model
package import Table

extension Scheduler {
    /// Whether a task fits, but slow start holds it back until other tasks have been measured.
    package func startsSlowly(_ record: TaskRecord, demand: Resources) -> Bool {
        stealer.hasRoom(for: demand) && slowStartHold(on: record, demand) != nil
    }

    func slowStartHold(on record: TaskRecord, _ demand: Resources) -> SlowStart.Hold? {
        slowStart.hold(
            on: record.spec, demand: demand, room: stealer.room,
            mayBePassed: stealer.favored != record.id)
    }
}
