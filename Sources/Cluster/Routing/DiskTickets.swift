import Lock
import Model

/// Remembers who waits for each disk write.
struct DiskTickets: Sendable {
    /// Who is told the result of a write.
    enum Owner: Sendable {
        case table(TableTicket)
        case lock(LockTicket)
        case images(RegisterTicket)
        case limits(RegisterTicket)
        case admin(AdminWrite)
    }

    private var owners: [PersistTicket: Owner] = [:]
    private var last = PersistTicket(0)
    /// A write that the disk has not answered, and when it was first seen to be open.
    private(set) var awaited: (ticket: PersistTicket, since: Instant)?

    /// Issues the ticket for a write; the owner is `nil` when nobody waits for it.
    mutating func issue(for owner: Owner?) -> PersistTicket {
        last = PersistTicket(last.value + 1)
        owners[last] = owner
        return last
    }

    /// Returns a ticket's owner, once.
    mutating func redeem(_ ticket: PersistTicket) -> Owner? {
        if awaited?.ticket == ticket { awaited = nil }
        return owners.removeValue(forKey: ticket)
    }

    /// Starts to time an open write, so that a disk that hangs shows; call it every few seconds.
    mutating func watch(at now: Instant) {
        if awaited == nil { awaited = owners.keys.min().map { ($0, now) } }
    }
}
