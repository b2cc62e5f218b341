/// Keeps a command from repeating a login that was refused, since hosts ban users who fail often.
///
/// A jump host's refusal holds for all hosts behind it.
struct RefusedLogins {
    private enum Place: Hashable {
        case host(SSHHost)
        case gateway(Gateway)
    }

    private struct Entry {
        let failure: SSHFailure
        let couldAsk: Bool
        let pause: Duration
        let end: ContinuousClock.Instant
    }

    /// The recently refused logins; at most two for each node in the command's node list.
    private var entries: [Place: Entry] = [:]
    private var gateways: [SSHHost: Gateway?] = [:]
    private let findGateway: @Sendable (SSHHost) -> Gateway?

    /// The initial backoff after a refused login.
    ///
    /// The backoff allows four logins in ten minutes; fail2ban bans at five by default.
    static let firstPause: Duration = .seconds(25)
    static let pauseMax: Duration = .seconds(600)
    private static let pauseFactor = 4

    init(findGateway: @escaping @Sendable (SSHHost) -> Gateway? = { Gateway(of: $0) }) {
        self.findGateway = findGateway
    }

    /// The recent refusal that blocks a login, if any.
    ///
    /// A refused non-interactive login does not block an interactive one.
    mutating func obstacle(to host: SSHHost, mayAsk: Bool, at now: ContinuousClock.Instant)
        -> SSHFailure?
    {
        guard !entries.isEmpty else { return nil }
        let entry = [.host(host), gateway(of: host)].compactMap { entries[$0] }.first {
            now < $0.end && ($0.couldAsk || !mayAsk)
        }
        return entry.map { SSHFailure(host: host, code: $0.failure.code, said: $0.failure.said) }
    }

    /// Records an ssh failure if it was a refused login.
    mutating func note(_ failure: SSHFailure, couldAsk: Bool, at now: ContinuousClock.Instant) {
        guard let refusal = failure.refusal else { return }
        let place = refusal.isByGateway ? gateway(of: failure.host) : .host(failure.host)
        let pause = entries[place].map {
            now < $0.end ? $0.pause : min($0.pause * Self.pauseFactor, Self.pauseMax)
        }
        entries[place] = Entry(
            failure: failure, couldAsk: couldAsk, pause: pause ?? Self.firstPause,
            end: now + (pause ?? Self.firstPause))
    }

    /// Records a successful login to a host, and therefore to its jump host.
    mutating func noteLogin(to host: SSHHost) {
        guard !entries.isEmpty else { return }
        for place in [.host(host), gateway(of: host)] { entries[place] = nil }
    }

    private mutating func gateway(of host: SSHHost) -> Place {
        let found = gateways[host] ?? findGateway(host)
        gateways[host] = .some(found)
        return found.map(Place.gateway) ?? .host(host)
    }
}
