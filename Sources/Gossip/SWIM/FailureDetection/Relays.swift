import Model

/// The indirect pings that this node is sending on behalf of other members.
///
/// They are limited in total and per requester (origin), so that no member can monopolize this node
/// or use it to flood another.
struct Relays: Sendable {
    /// A ping on behalf of another member.
    struct Relay: Hashable, Sendable {
        let origin: NodeID
        /// The probe number chosen by the member that requested the ping.
        let number: UInt64
        let target: NodeID
        /// When the requesting member is sent a nack, if the target has not acked.
        let nackAt: Instant
        let endsAt: Instant
        var isNacked = false

        var due: Instant { isNacked ? endsAt : nackAt }
    }

    private struct Key: Hashable, Comparable {
        var origin: NodeID
        var number: UInt64

        static func < (left: Key, right: Key) -> Bool {
            (left.origin, left.number) < (right.origin, right.number)
        }
    }

    private var active: [Key: Relay] = [:]
    private var perOrigin: [NodeID: Int] = [:]

    /// The most relayed pings in flight.
    static let activeMax = 256
    /// The most relayed pings in flight for one requesting member.
    static let perOriginMax = 32

    var count: Int { active.count }

    /// Records an indirect ping sent for another member; `false` if a limit is reached or that ping
    /// is already in flight.
    mutating func begin(_ relay: Relay) -> Bool {
        let key = Key(origin: relay.origin, number: relay.number)
        guard active[key] == nil, active.count < Relays.activeMax,
            perOrigin[relay.origin, default: 0] < Relays.perOriginMax
        else { return false }
        active[key] = relay
        perOrigin[relay.origin, default: 0] += 1
        return true
    }

    /// Ends and returns the indirect ping that this node sent for `origin`, now that `target` has
    /// answered; `nil` if no such ping is pending.
    mutating func answered(_ number: UInt64, for origin: NodeID, by target: NodeID) -> Relay? {
        let key = Key(origin: origin, number: number)
        guard active[key]?.target == target else { return nil }
        return end(key)
    }

    /// Ends the indirect pings that have expired; returns the pings whose requester must now be
    /// sent a nack.
    mutating func expire(at now: Instant) -> [Relay] {
        var silent: [Relay] = []
        for key in active.keys.sorted() {
            guard let relay = active[key], relay.due <= now else { continue }
            if !relay.isNacked {
                silent.append(relay)
                active[key]?.isNacked = true
            }
            if relay.endsAt <= now { _ = end(key) }
        }
        return silent
    }

    /// The earliest deadline of any relay.
    var nextDue: Instant? {
        var next: Instant?
        for relay in active.values { next.bringForward(to: relay.due) }
        return next
    }

    private mutating func end(_ key: Key) -> Relay? {
        guard let relay = active.removeValue(forKey: key) else { return nil }
        let left = perOrigin[key.origin, default: 0] - 1
        perOrigin[key.origin] = left > 0 ? left : nil
        return relay
    }
}

/// Probes a target on another member's behalf (an indirect probe).
///
/// The target signs its ack for the requester, and this node forwards it unchanged. So a relaying
/// node cannot make a dead member look alive, or a live one dead.
///
/// Source: SWIM §3.1; the nacks are from Lifeguard §IV.A.
extension Relays {
    /// Accepts a member's request to ping `target`; returns whether to send the ping.
    ///
    /// Only members are pinged, within limits, so nobody can use this node to attack others.
    mutating func accept(
        _ number: UInt64, target: NodeID, origin: NodeID, table: MemberTable, context: NodeContext
    ) -> Bool {
        guard table.state(of: target) != nil, target != context.id, target != origin else {
            return false
        }
        return begin(
            Relay(
                origin: origin, number: number, target: target,
                nackAt: context.now + context.configuration.probeTimeout * 0.8,
                endsAt: context.now + context.configuration.probeInterval * 2))
    }

    /// Returns a nack for each indirect ping that timed out; the nack shows the requester that this
    /// node is up.
    ///
    /// If this node considers the ping's target dead, it also sends the accusations against the
    /// target. Without them, the requester would take up to six times as long to declare the target
    /// dead.
    mutating func timeOut(table: MemberTable, at now: Instant) -> [Outgoing] {
        var messages: [Outgoing] = []
        for relay in expire(at: now) {
            messages.append(.toMember(.nack(number: relay.number), relay.origin, via: .datagram))
            guard let target = table[relay.target], target.state == .dead else { continue }
            let rumours = target.accusations.statements.map(Rumour.suspect)
            messages.append(.toMember(.rumours(rumours), relay.origin, via: .datagram))
        }
        return messages
    }
}
