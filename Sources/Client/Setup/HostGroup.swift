import Console
import ControlAPI
import Foundation

/// Hosts that are processed in parallel.
typealias HostGroup = [HostSession]

extension HostGroup {
    private static let widthMax = 32

    /// Runs `step` on each host that has not failed; an error fails only that host.
    func each(width: Int = widthMax, _ step: @escaping @Sendable (HostSession) throws -> Void) {
        filter { $0.failure == nil }.all(width: width) { session in
            do {
                try step(session)
            } catch {
                session.failure = ClientFailure(error).message
            }
        }
    }

    /// Runs `step` on all hosts in parallel, and waits until all are done.
    func all(width: Int = widthMax, _ step: @escaping @Sendable (HostSession) -> Void) {
        let (places, running) = (DispatchSemaphore(value: width), DispatchGroup())
        for session in self {
            places.wait()
            running.enter()
            Thread.detachNewThread {
                step(session)
                places.signal()
                running.leave()
            }
        }
        running.wait()
    }

    /// Asks each host's running agent (`daemon host agent`) for its first report.
    func inspect(for spec: ClusterSpec = ClusterSpec(), locks: Bool) {
        let ready = filter(\.hasAgent)
        if locks {
            // Lock in a fixed order, so that two runs cannot deadlock.
            ready.sorted { $0.facts?.machine ?? "" < $1.facts?.machine ?? "" }
                .each(width: 1) { try $0.ask(.lock) }
        }
        ready.each { try $0.inspect(spec.options(of: $0.host)) }
    }

    /// Inspects each host with the build that it already has.
    func inspectInstalled(locks: Bool, checksFitness: Bool = true) {
        each { try $0.startInstalledAgent(checksFitness: checksFitness) }
        inspect(locks: locks)
    }

    /// Fails if a host's installed build is too far behind this client to act for it.
    func checkReleases() throws {
        for session in self {
            guard let build = session.report?.build, build.releases(before: .ownVersion) > 1 else {
                continue
            }
            throw ClientFailure(
                "\(session.host) has the build \(build), more than one release before this client's "
                    + "\(BuildStamp.ownVersion); upgrade it with 'client cluster up' first")
        }
    }

    var haveFailed: Bool { contains { $0.failure != nil } }

    var names: String { map { "\($0.host)" }.joined(separator: ", ") }
}
