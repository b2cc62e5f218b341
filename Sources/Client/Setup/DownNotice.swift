import Console
import ControlAPI

/// Says whose work `client cluster down` is about to affect.
struct DownNotice {
    /// The hosts whose nodes hand over to nodes that go on.
    let leavers: HostGroup
    let deletesData: Bool

    /// Asks one node of each cluster on the hosts; there are no lines if no work is affected.
    func lines(for hosts: HostGroup) -> [String] {
        let members = hosts.filter { $0.failure == nil && $0.report?.cluster != nil }
        return Dictionary(grouping: members) { $0.report?.cluster ?? "" }
            .sorted { $0.key < $1.key }.flatMap { lines(forCluster: $0.value) }
    }

    private func lines(forCluster hosts: HostGroup) -> [String] {
        let reports = hosts.compactMap(\.report)
        guard deletesData || reports.contains(where: \.isRunning) else { return [] }
        let goesOn =
            hosts.contains { host in leavers.contains { $0 === host } }
            || reports.allSatisfy { $0.node?.state == .evicted }
        let extent: HostExtent =
            goesOn ? .nodes(reports.compactMap(\.nodeID)) : .cluster(includesData: deletesData)
        do {
            let work = try Self.informant(among: hosts).ask(.listWork(extent), isQuiet: true).notes
            guard !work.isEmpty else { return [] }
            return ["this affects the work of:"] + work.map { "  \($0)" } + [fate(goesOn: goesOn)]
        } catch {
            let running = reports.reduce(0) { $0 + ($1.node?.running ?? 0) }
            return [
                "\(hosts.names): cannot list whose work this affects: \(ClientFailure(error).message)"
                    + (running == 0 ? "" : "; tasks that run there: \(running)")
            ]
        }
    }

    private static func informant(among hosts: HostGroup) throws -> HostSession {
        let answering = hosts.filter { $0.report?.node != nil }
        guard
            let host = answering.first(where: { $0.report?.hasQuorum == true }) ?? answering.first
        else { throw ClientFailure("no daemon answers") }
        return host
    }

    private func fate(goesOn: Bool) -> String {
        if goesOn {
            return
                "running tasks are interrupted; to let them finish, run 'client nodes drain' first"
        }
        return deletesData
            ? "all of it is deleted"
            : "running tasks are interrupted; until 'client cluster up', nothing runs and nothing "
                + "can be fetched"
    }
}
