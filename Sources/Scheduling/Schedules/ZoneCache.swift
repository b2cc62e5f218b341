import Cron
import Model

/// The rules of the time zones that schedules use, as the driver last read them.
struct ZoneCache: Sendable {
    private struct Entry: Sendable {
        var rules: ZoneRules?
        /// When to reload the zone; `nil` while a load is pending.
        var expires: Instant?
    }

    /// How often a zone is read again, to follow updates of the machine's data.
    private static let refreshInterval: Duration = .seconds(3_600)
    /// How often a zone that the machine lacks is looked for.
    private static let retryInterval: Duration = .seconds(60)

    private var entries: [String: Entry] = [:]

    subscript(name: String) -> ZoneRules? { entries[name]?.rules }

    /// Whether the driver has answered that the machine lacks a zone.
    func isMissing(_ name: String) -> Bool {
        entries[name].map { $0.rules == nil && $0.expires != nil } ?? false
    }

    /// Asks the driver for a zone, unless that was done before.
    mutating func need(_ name: String) -> [Action] {
        guard entries[name] == nil else { return [] }
        entries[name] = Entry()
        return [.loadTimeZone(name)]
    }

    mutating func loaded(_ name: String, _ rules: ZoneRules?, at now: Instant) -> [Action] {
        let expires = now + (rules == nil ? Self.retryInterval : Self.refreshInterval)
        entries[name] = Entry(rules: rules, expires: expires)
        return [.timer(.schedules(.zone(name)), due: expires)]
    }

    /// Reloads an expired time zone, or forgets it if no schedule uses it any more.
    mutating func expired(_ name: String, isUsed: Bool, at now: Instant) -> [Action] {
        guard let expires = entries[name]?.expires, expires <= now else { return [] }
        entries[name]?.expires = nil
        if !isUsed { entries[name] = nil }
        return isUsed ? [.loadTimeZone(name)] : []
    }
}
