import CShims
import Console
import Glibc
import OperatingSystem

/// Serves the supervisor's socket and tracks steps; a step ends when its connection closes.
final class StepService {
    private struct Caller {
        let link: JobLink
        var process: pid_t = 0
        var demand: StepDemand?
        var grant: StepGrant?
    }

    private let site: JobSite
    private let listener: Descriptor
    private var ledger: StepLedger
    /// The connected `srun` processes, oldest first.
    private var callers: [Caller] = []

    /// How many steps may run or wait at a time; further ones wait to be accepted.
    private static let callersMax = 1_000

    init(_ site: JobSite) throws {
        self.site = site
        ledger = StepLedger(
            nodeCount: site.hosts.count, cpus: site.cpus, gpus: site.gpus, mebibytes: site.mebibytes
        )
        let draft = "\(JobSite.socket).new"
        listener = try Descriptor(magpie_listen(draft), to: "listen on \(JobSite.socket)")
        listen(listener.number, SOMAXCONN)
        rename(draft, JobSite.socket)
    }

    var descriptors: [Descriptor] {
        callers.map(\.link.input) + (callers.count < Self.callersMax ? [listener] : [])
    }
    var hasRunningSteps: Bool { callers.contains { $0.grant != nil } }
    /// The steps' `srun` processes on this node.
    var processes: Set<pid_t> { Set(callers.map(\.process)) }

    /// Reads a message from each connection in `ready`, and returns the requests that concern the
    /// whole job.
    func serve(_ ready: Set<Int32>) -> [(request: JobMessage, link: JobLink)] {
        var (requests, new) = ([(JobMessage, JobLink)](), Set<Int32>())
        for (index, caller) in callers.enumerated().reversed()
        where ready.contains(caller.link.input.number) {
            switch caller.link.receive() {
            case .reserve(let demand, let process):
                (callers[index].demand, callers[index].process) = (demand, pid_t(clamping: process))
                new.insert(caller.link.input.number)
            case let request?: requests.append((request, caller.link))
            case nil:
                if let grant = caller.grant, let demand = caller.demand {
                    ledger.giveBack(grant, of: demand)
                }
                callers.remove(at: index)
            }
        }
        for (index, caller) in callers.enumerated() where caller.grant == nil {
            if let grant = caller.demand.flatMap({ ledger.take($0) }) {
                callers[index].grant = grant
                caller.link.send(.granted(grant))
            } else if new.contains(caller.link.input.number) {
                caller.link.send(.busy)
            }
        }
        if ready.contains(listener.number),
            let socket = try? Descriptor(accept(listener.number, nil, nil), to: "accept")
        {
            callers.append(Caller(link: JobLink(socket)))
        }
        return requests
    }

    func signal(_ number: Int32, _ reach: JobMessage.Reach) {
        for caller in callers where caller.grant != nil { caller.link.send(.signal(number, reach)) }
    }

    /// Drops the waiting steps, and notifies the running ones that the job is ending.
    func stop() {
        callers.removeAll { $0.demand != nil && $0.grant == nil }
        for caller in callers where caller.grant != nil { caller.link.send(.stopping) }
    }

    /// Disconnects all steps, which ends them, and restarts step numbers at 0.
    func reset() {
        callers = []
        ledger = StepLedger(
            nodeCount: site.hosts.count, cpus: site.cpus, gpus: site.gpus, mebibytes: site.mebibytes
        )
    }
}
