import APIClient
import Console
import Glibc

/// Logs in to hosts: in parallel where ssh does not prompt, and one at a time where it does.
///
/// Each jump host is first tried with a single login, so that a refusal isn't repeated per host.
final class HostLogins {
    private var shared: [Gateway: SharedGateway] = [:]

    /// The limit on concurrent logins; by default, a jump host's sshd starts dropping them at ten.
    private static let loginsMax = 8

    func connect(_ group: HostGroup) {
        if group.count > 1 || !shared.isEmpty {
            group.all { $0.gateway = Gateway(of: $0.host) }
        }
        var seen: Set<Gateway> = []
        let scouts = group.filter { $0.gateway.map { seen.insert($0).inserted } ?? true }
        tryQuietly(scouts)
        for scout in scouts where scout.refusal?.isByGateway == true {
            pass(gatewayOf: scout, among: group)
        }
        tryQuietly(group.filter { $0.facts == nil })
        for session in group where session.refusal != nil { ask(session, among: group) }
    }

    private func tryQuietly(_ group: HostGroup) {
        let settings = shared.mapValues(\.settings)
        group.each(width: Self.loginsMax) {
            try $0.connect(.never, settings: $0.gateway.flatMap { settings[$0] } ?? [])
        }
    }

    /// Opens one shared login to a jump host that prompts the user.
    ///
    /// If the login can't be shared, the user is prompted for each host behind the jump host.
    private func pass(gatewayOf scout: HostSession, among group: HostGroup) {
        guard let gateway = scout.gateway, let refusal = scout.refusal else { return }
        let behind = group.filter { $0.gateway == gateway }
        for session in behind { (session.refusal, session.failure) = (refusal, scout.failure) }
        guard Self.canAsk(after: refusal), behind.count > 1 else { return }
        do {
            guard let login = try SharedGateway(gateway) else { return }
            shared[gateway] = login
            for session in behind { (session.refusal, session.failure) = (nil, nil) }
        } catch {
            for session in behind { Self.giveUp(session, ClientFailure(error).message) }
        }
    }

    private func ask(_ session: HostSession, among group: HostGroup) {
        guard let refusal = session.refusal else { return }
        guard Self.canAsk(after: refusal) else { return Self.giveUp(session, refusal.message) }
        // Use a long timeout, since it also covers the wait at a jump host's prompt.
        let patient = ["ConnectTimeout=\(ChildProcess.silenceMax.components.seconds)"]
        let settings =
            refusal.isByGateway ? patient : session.gateway.flatMap { shared[$0]?.settings } ?? []
        session.failure = nil
        [session].each { try $0.connect(.allowed, settings: settings) }
        guard let last = session.refusal, last.isByGateway, let gateway = session.gateway else {
            return
        }
        for other in group where other.gateway == gateway && other.refusal != nil {
            Self.giveUp(other, last.message)
        }
    }

    private static func canAsk(after refusal: SSHRefusal) -> Bool {
        SSHPrompts.hasProgram
            || SSHPrompts.hasTerminal && (refusal.isByGateway || isatty(STDIN_FILENO) != 0)
    }

    private static func giveUp(_ session: HostSession, _ cause: String) {
        session.refusal = nil
        session.failure = "\(cause) Make 'ssh \(session.host.node)' work first"
    }
}
