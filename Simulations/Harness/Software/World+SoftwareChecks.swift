import Cluster
import Gossip
import Model
import NodeInspection

/// Checks that uploaded software runs only on suitable nodes, and that a node that lacks a task's
/// data delays its claim.
extension World {
    /// Checks that a new container has its task's software, and that its machine can run it.
    func checkSoftware(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard let wanted = job(owning: id.task)?.spec.software else { return }
        count(.softwareRun)
        if spec.software != wanted {
            checker.fail("\(machine.name) created \(id) without its software", at: now)
        }
        if let built = wanted.architecture, built != software.architecture(of: machine.index) {
            checker.fail("\(machine.name) created \(id), which is built for \(built)", at: now)
        }
        if spec.rootfs == .host,
            let file = software.missing(wanted.systemFiles, on: machine.index).first
        {
            checker.fail("\(machine.name) created \(id) although it lacks \(file)", at: now)
        }
    }

    /// Answers the core's query for system files from the machine's current state.
    func checkSystemFiles(_ files: [String], on machine: Machine) {
        let missing = software.missing(files, on: machine.index)
        if !missing.isEmpty { count(.systemFileMissed) }
        queue.insert(
            .tell(machine.index, instance: machine.instance, .systemFilesChecked(missing: missing)),
            at: now + 1_000_000)
    }

    /// Records how long a node must delay claiming a new task, given the data that it lacks.
    ///
    /// Tasks with other reasons to wait, such as dependencies or a start time, are skipped.
    func noteSight(of task: TaskID, on machine: Machine) {
        let sight = SoftwareWorkload.Sight(
            task: task, machine: machine.index, instance: machine.instance)
        guard software.isOn, software.earliestGrants[sight] == nil, let job = job(of: task),
            let wanted = job.spec.software, let node = machine.node
        else { return }
        software.earliestGrants[sight] = .min
        let spec = job.spec
        guard machine.inventoryInstance == machine.instance, wanted.systemFiles.isEmpty,
            spec.array == nil,
            spec.dependencies.isEmpty, spec.notBefore == nil, !spec.resources.hasNamedResource,
            spec.labels.isEmpty,
            node.nodes(at: machine.clock.local(at: now)).contains(where: {
                isRival($0, of: machine)
            })
        else { return }
        let held = machine.blobs.inventory.compactMap { files.library.family(of: $0.digest) }
        let bytes = wanted.folders.map(\.tree)
            .filter { files.library.family(of: $0.digest).map(held.contains) == false }
            .reduce(0.0) { $0 + Double($1.sizeBytes) }
        guard bytes > 0 else { return }
        let seconds = min(
            bytes / World.fetchBytesPerSecond, scenario.policy.blindDataDelayMax.seconds)
        // Subtract a millisecond, since the core rounds the delay down to milliseconds.
        software.earliestGrants[sight] = now + Int64((seconds - 0.001) * 1e9 / VirtualClock.rateMax)
    }

    /// Checks that a node lacking a task's data waits the required time before the first claim.
    func checkDataDelay(ofGrant task: TaskID, to machine: Machine) {
        let sight = SoftwareWorkload.Sight(
            task: task, machine: machine.index, instance: machine.instance)
        guard let earliest = software.earliestGrants[sight], earliest > .min,
            let job = job(of: task), job.claimed == nil
        else { return }
        count(.dataAwaited)
        guard now < earliest else { return }
        checker.fail(
            "\(machine.name) claimed task \(task) \(Trace.seconds(earliest - now)) s too early for "
                + "a node without its data", at: now)
    }

    /// Whether `machine` sees `member` as a competitor for tasks with software: another live,
    /// eligible node of its own architecture, since each such task is bound to one.
    private func isRival(_ member: NodeStatus, of machine: Machine) -> Bool {
        member.id != machine.key.id && member.state == .alive && member.isEligible
            && machines.contains {
                $0.key.id == member.id
                    && software.architecture(of: $0.index)
                        == software.architecture(of: machine.index)
            }
    }
}
