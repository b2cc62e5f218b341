import Cluster
import Model

/// Clients retry arrays and take the retries' files; the cluster keeps what a retry continues.
extension World {
    /// How long a client waits before it looks at its array again.
    private static let retryPollTime: Int64 = 500_000_000

    /// Lets the client of an array with files wait for its end.
    func planRetry(of number: Int, after due: Int64) {
        let job = clients.jobs[number]
        guard scenario.hasRetries, scenario.features >= .release3, job.spec.array != nil,
            job.hasFiles, !job.isHuge
        else { return }
        queue.insert(.client(.retryArray(number)), at: due + World.retryPollTime)
    }

    /// Submits the rest of an ended array, as the API does, and a task that takes all files.
    func retryArray(_ number: Int) {
        let original = clients.jobs[number]
        guard isSafetyPhase, let array = original.spec.array else { return }
        guard let node = anyMember()?.node, node.hasEnded(original.id) else {
            return planRetry(of: number, after: now)
        }
        let rest = node.ask { $0.members(of: original.id, in: [.failed, .lost, .canceled]) }
        guard !rest.isEmpty, rest.count < array.indices.count else { return }
        var retry = Job(id: drawJob(at: now).id, spec: original.spec)
        retry.spec.files = original.spec.files ?? TaskFiles(inputs: nil)
        (retry.spec.dependencies, retry.spec.notBefore) = ([], nil)
        retry.spec.array?.indices = rest
        retry.spec.retried.append(
            RetriedArray(
                id: original.id, memberCount: array.indices.count,
                completeCount: array.indices.count - rest.count))
        // Some retries fail again.
        retry.spec.command = ["members", "0.001", arrays.random.happens(0.7) ? "0" : "2"]
        if let members = retry.spec.array { arrayChecker.add(retry.id, members) }
        planRetry(of: plan(retry, at: now), after: now)
        let due = now + arrays.random.duration(upTo: .seconds(1)).nanoseconds
        var gather = drawJob(at: due)
        gather.spec.dependencies = [Dependency(on: retry.id, upload: "")]
        plan(gather, at: due)
    }

    /// The arrays whose outputs a parent gives: those that it is a retry of, and itself.
    func sources(of parent: TaskID) -> [TaskID] {
        (job(of: parent)?.spec.retried.map(\.id) ?? []) + [parent]
    }

    /// The retries of an array that a node has in its table.
    func retries(of array: TaskID, on machine: Machine) -> [Job] {
        guard scenario.hasRetries else { return [] }
        return clients.jobs.filter { job in
            job.spec.retried.contains { $0.id == array } && machine.node?.task(job.id) != nil
        }
    }

    /// The node that drops an array before any other has no retry of it that is still kept.
    func checkRetries(ofDropped array: TaskID, by machine: Machine) {
        let kept = retries(of: array, on: machine).first { !arrayChecker.isDropped($0.id) }
        guard let kept else { return }
        checker.fail(
            "\(machine.name) collected array \(array), which its retry \(kept.id) needs", at: now)
    }
}
