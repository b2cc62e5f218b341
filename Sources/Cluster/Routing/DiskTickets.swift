import Lock
import Model

/// Tracks which component waits for each disk write.
struct DiskTickets: Sendable {
    /// The component that gets a write's result.
    enum Owner: Sendable {
        case table(TableTicket)
        case lock(LockTicket)
        case images(RegisterTicket)
        case limits(RegisterTicket)
        case data(RegisterTicket)
        case destinations(RegisterTicket)
        case admin(AdminWrite)
    }

    private var owners: [PersistTicket: Owner] = [:]
    private var last = PersistTicket(0)
    /// The pending write that is timed to detect a hung disk, and when the timing began.
    private(set) var awaited: (ticket: PersistTicket, since: Instant)?

    /// Issues the ticket for a write; the owner is `nil` when nobody waits for it.
    mutating func issue(for owner: Owner?) -> PersistTicket {
        last = PersistTicket(last.value + 1)
        owners[last] = owner
        return last
    }

    /// Removes a disk write's ticket, and returns the component that asked for the write.
    mutating func redeem(_ ticket: PersistTicket) -> Owner? {
        if awaited?.ticket == ticket { awaited = nil }
        return owners.removeValue(forKey: ticket)
    }

    /// Starts timing the oldest pending write, to detect a hung disk; call it every few seconds.
    mutating func watch(at now: Instant) {
        if awaited == nil { awaited = owners.keys.min().map { ($0, now) } }
    }
}
