import Cluster
import Model
import NodeInspection

/// Checks that a daemon which starts or joins answers only once it has its peers' tasks.
extension World {
    /// Notes the tasks that all other machines have stored when a daemon starts.
    ///
    /// The others' notes lapse, since this machine may answer them from an older disk.
    func noteOwedTasks(of machine: Machine) {
        for other in machines { other.owedTasks = [] }
        guard !isStudy, !isCollecting, !wasCopyAround, machines.count > 1 else { return }
        machine.owedTasks = clients.jobs.map(\.id).filter { task in
            machines.allSatisfy { $0 === machine || $0.node?.hasStored(task) == true }
        }
    }

    /// Checks a node that calls its table complete before it may give up waiting.
    func checkOwedTasks(of machine: Machine) {
        guard !machine.owedTasks.isEmpty, let node = machine.node,
            !node.ask({ $0.isTableIncomplete(at: machine.clock.local(at: now)) })
        else { return }
        defer { machine.owedTasks = [] }
        let isEarly = now - machine.startedAt < (RunningNode.tableWaitMin * 0.9).nanoseconds
        guard isEarly, node.hasTablePeers else { return }
        count(.tableAwaited)
        for task in machine.owedTasks where node.record(of: task) == nil {
            checker.fail("\(machine.name) would answer without task \(task)", at: now)
        }
    }
}
