import Cluster
import Model

/// Simulates clients that retry arrays, and checks that an array is not collected before its
/// retries.
extension World {
    /// How often a client polls for the end of an array that it will retry, in nanoseconds.
    private static let retryPollTime: Int64 = 500_000_000

    /// If the job is an array with files, schedules a poll that retries the array once it has
    /// ended.
    func planRetry(of number: Int, after due: Int64) {
        let job = clients.jobs[number]
        guard scenario.hasRetries, job.spec.array != nil,
            job.hasFiles, !job.isHuge
        else { return }
        queue.insert(.client(.retryArray(number)), at: due + World.retryPollTime)
    }

    /// Once an array has ended, resubmits its incomplete members as a new array.
    ///
    /// It also submits a task that imports the outputs of both arrays.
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

    /// The tasks whose outputs a dependent of `parent` imports: first any earlier arrays that
    /// `parent` is a retry of, then `parent` itself.
    func sources(of parent: TaskID) -> [TaskID] {
        (job(of: parent)?.spec.retried.map(\.id) ?? []) + [parent]
    }

    /// The arrays in a node's table that are retries of `array`.
    func retries(of array: TaskID, on machine: Machine) -> [Job] {
        guard scenario.hasRetries else { return [] }
        return clients.jobs.filter { job in
            job.spec.retried.contains { $0.id == array } && machine.node?.task(job.id) != nil
        }
    }

    /// Checks that the first node to collect an array knows no uncollected retry of that array.
    func checkRetries(ofDropped array: TaskID, by machine: Machine) {
        let kept = retries(of: array, on: machine).first { !arrayChecker.isDropped($0.id) }
        guard let kept else { return }
        checker.fail(
            "\(machine.name) collected array \(array), which its retry \(kept.id) needs", at: now)
    }
}
