import Console
import ControlAPI

/// Executes a `ClusterPlan`: stops nodes that are too far behind, starts stopped nodes, restarts
/// changed nodes one at a time, and then adds new nodes.
struct Rollout {
    let hosts: HostGroup
    /// The hosts whose nodes are in the cluster and are not changed; they can admit new nodes.
    let others: HostGroup
    let plan: ClusterPlan
    let spec: ClusterSpec

    /// How long the nodes that were started get to find each other.
    private static let meetingTimeMax: Duration = .seconds(30)
    private static let pollInterval: Duration = .milliseconds(200)

    func run() async throws {
        for case (let session, .skip(let cause)) in zip(hosts, plan.steps) {
            session.failure = cause
        }
        if !due(.leap, .start, .restart, .bootstrap, .join).isEmpty { try await change() }
        let network = NetworkCheck(
            hosts: hosts + others.filter { $0.report?.build?.isAsOld(as: plan.build) == true })
        let closed = network.closedPorts()
        if !NetworkCheck.agree(reports, with: closed) {
            try await renewReports { NetworkCheck.agree($0, with: closed) }
        }
        network.report(closed)
    }

    private var reports: [HostReport] { hosts.filter { $0.failure == nil }.compactMap(\.report) }

    private func change() async throws {
        if let culprit = try await changeMembers() {
            for session in due(.restart, .join) where session.failure == nil && !isDone(session) {
                session.failure = "not changed, since \(culprit.host) has failed"
            }
        } else {
            addNodes()
        }
        try await renewReports(until: ClusterPlan.haveMet)
    }

    private func due(_ steps: ClusterPlan.Step...) -> HostGroup {
        zip(hosts, plan.steps).filter { steps.contains($1) }.map(\.0)
    }

    private func isDone(_ session: HostSession) -> Bool {
        session.report.map { $0.isCurrent && $0.changes.isEmpty } ?? false
    }

    /// Starts, restarts or bootstraps nodes; returns the host whose failure ends the rollout.
    private func changeMembers() async throws -> HostSession? {
        // If a node does not stop, start the others all the same: they refuse it.
        due(.leap).each {
            $0.say("stopping")
            try $0.ask(.halt)
        }
        let starting = due(.leap, .start)
        let changing = starting.filter {
            $0.report?.changes.isEmpty == false || $0.report?.build != $0.build
        }
        // Start in parallel, since the nodes may need each other for a quorum.
        let hasQuorum = (hosts + others).contains {
            $0.report?.hasQuorum == true && $0.report?.build?.works(with: plan.build) != false
        }
        start(starting, "starting", .resume(needsQuorum: hasQuorum))
        if let failed = changing.first(where: { $0.failure != nil }) { return failed }
        if !starting.isEmpty { try await renewReports(until: ClusterPlan.haveMet) }
        for session in due(.restart) where session.failure == nil {
            start([session], "restarting", .resume(needsQuorum: session.report?.hasQuorum == true))
            if session.failure != nil { return session }
        }
        start(due(.bootstrap), "starting a new cluster", .found)
        return due(.bootstrap).first { $0.failure != nil }
    }

    private func addNodes() {
        let joiners = due(.join)
        guard !joiners.isEmpty else { return }
        // Inspect the joining hosts again: if they share a file system with the first node, it may
        // now be using their data directory.
        joiners.inspect(for: spec, locks: false)
        let members = (hosts + others).filter { $0.report?.hasQuorum == true }
        for sponsor in members.filter({ $0.report?.node.map(NetworkCheck.isClosed) == false })
            + members
        {
            NetworkCheck.connect(
                joiners, to: sponsor,
                options: hosts.contains { $0 === sponsor } ? spec.options(of: sponsor.host) : nil)
            guard let entry = try? sponsor.ask(.invite(count: joiners.count)).entry else {
                continue
            }
            start(joiners, "joining through \(sponsor.host)", entry)
            _ = try? sponsor.ask(.revokeInvitation)
            joiners.each { try $0.ask(.evictPredecessors) }
            admitUsers(of: members, on: joiners)
            return
        }
        for session in joiners {
            session.failure =
                "no member with a quorum can admit it; run 'up' with the other hosts too"
        }
    }

    /// Lets the people whom all members admit use the new nodes too.
    private func admitUsers(of members: HostGroup, on joiners: HostGroup) {
        let lists = members.compactMap { $0.report?.users }
        joiners.each { session in
            guard let present = session.report?.users else { return }
            for name in Set(lists.joined()).subtracting(present).sorted() {
                let again = "'client cluster add-user \(name)'"
                if !lists.allSatisfy({ $0.contains(name) }) {
                    session.say("only some hosts admit \(name); for this one too, run \(again)")
                } else if try session.ask(.admit(name)).userID == nil {
                    session.say("has no account \(name); \(again) says how to create it")
                } else {
                    session.say("admits \(name), as the other hosts do")
                }
            }
        }
    }

    private func start(_ group: HostGroup, _ doing: String, _ entry: HostEntry) {
        group.each {
            $0.say(doing)
            try $0.ask(.start(entry))
            $0.say("up")
        }
    }

    /// Refreshes the hosts' reports until `isDone` accepts them, or a timeout expires.
    private func renewReports(until isDone: ([HostReport]) -> Bool) async throws {
        let deadline = ContinuousClock.now + Self.meetingTimeMax
        while true {
            hosts.filter { $0.report != nil }.all {
                do {
                    try $0.inspect(spec.options(of: $0.host))
                } catch {
                    $0.failure = $0.failure ?? (error as? ClientFailure)?.message
                }
            }
            if isDone(reports) || ContinuousClock.now >= deadline { return }
            try await Task.sleep(for: Self.pollInterval)
        }
    }
}
