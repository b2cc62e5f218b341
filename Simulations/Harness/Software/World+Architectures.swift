import Cluster
import Model
import NodeInspection

/// What users do in a cluster with two architectures, and the checks of where their tasks run.
extension World {
    /// Asks for x86-64 for a step that could otherwise be refused, or wait for its parents' kind.
    func chooseArchitecture(of job: inout Job) {
        guard job.spec.localArchitecture != nil, !job.spec.dependencies.isEmpty,
            job.fileParentCount > 1 || !fitsForeigner(job.spec)
        else { return }
        job.spec.askedArchitecture = .only(.amd64)
    }

    /// Cancels a task that must stay on the foreigner and cannot run there, after it has waited.
    func planCancelOfMisfit(_ number: Int, at due: Int64) {
        let job = clients.jobs[number]
        guard job.programsArchitecture == .arm64, !fitsForeigner(job.spec) else { return }
        queue.insert(.client(.insist(number)), at: due + Duration.seconds(5).nanoseconds)
    }

    private func fitsForeigner(_ spec: TaskSpec) -> Bool {
        // The only constraint that is drawn excludes the first machine.
        (spec.ranks?.count ?? 1) == 1 && (spec.constraints.isEmpty || software.foreigner != 0)
    }

    /// Records that a task goes to a node that does not know both architectures.
    func noteArchitectures(for task: TaskID?, at machine: Machine) {
        guard let task, software.foreigner != nil,
            machine.node?.ask({ $0.architectures.count }) != 2
        else { return }
        software.unboundTasks.insert(task)
    }

    /// Checks that all containers of a task with files, an image or ranks have one architecture.
    func checkArchitecture(of job: Job, _ id: ContainerID, on machine: Machine) {
        guard let own = software.architecture(of: machine.index),
            job.spec.files != nil || job.spec.rootfs != .host || job.spec.ranks != nil
        else { return }
        let isBound = !software.unboundTasks.contains(job.id)
        let home = isBound ? job.programsArchitecture?.description : nil
        // Images are built for the usual architecture.
        let first = job.spec.rootfs.imageName == nil ? home ?? own : SoftwareWorkload.architecture
        let earlier = software.architectures[job.id] ?? first
        software.architectures[job.id] = earlier
        guard earlier != own else { return }
        checker.fail(
            "\(machine.name) created \(id) on \(own), and its programs are for \(earlier)", at: now)
    }

    /// Whether a task was placed on the architecture of a machine that stays down.
    func awaitsForeigner(_ job: Job) -> Bool {
        software.foreigner.map(absentees.contains) == true
            && machines.contains { $0.node?.record(of: job.id)?.spec.architecture == .arm64 }
    }
}

extension Job {
    fileprivate var fileParentCount: Int { spec.dependencies.count { $0.upload != nil } }

    /// The submitter's architecture, if the task brings files that nobody has searched, and nothing
    /// else decides.
    fileprivate var programsArchitecture: Architecture? {
        let hasUploads = spec.files?.inputs != nil || spec.software != nil
        guard !spec.data.isEmpty || hasUploads && spec.programArchitecture == nil,
            spec.askedArchitecture == nil, spec.rootfs == .host, fileParentCount == 0,
            spec.software?.architecture == nil
        else { return nil }
        return spec.localArchitecture
    }
}
