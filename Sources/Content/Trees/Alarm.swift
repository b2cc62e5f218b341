import Model

/// A resettable deadline, built on timers that cannot be canceled.
struct Alarm: Sendable {
    private let timer: TreeService.Timer
    private var due: Instant?

    init(_ timer: TreeService.Timer) {
        self.timer = timer
    }

    /// Sets the alarm for this time, unless it is already set earlier.
    mutating func set(_ instant: Instant) -> [Action] {
        if let due, due <= instant { return [] }
        due = instant
        return [.timer(.trees(timer), due: instant)]
    }

    /// Whether the alarm's deadline has passed; if so, clears the alarm.
    mutating func rings(at now: Instant) -> Bool {
        guard let instant = due, instant <= now else { return false }
        due = nil
        return true
    }
}
