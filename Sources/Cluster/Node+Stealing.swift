import Lock
import Model

/// Stealing: what this node could take, when it asks for it, and what hinders it.
extension Node {
    /// Looks at the oldest candidates, and asks the lock for those whose wait is over.
    mutating func steal(at now: Instant, emit: (NodeEffect) -> Void) {
        // Under a session of an earlier life the lock would grant again what that life had claimed,
        // and its disk may have forgotten: the same token for another run.
        // While the guard has not heard of the lease, nothing could be made under it.
        let mayAsk =
            activity == .active && !needsSession && guardWish == nil && lock.mayAcquire
            && isLeaseHeld(at: now)
        guard var pass = stealer.beginPass(mayAsk: mayAsk, at: now) else { return }
        keepRoom(in: pass, at: now)
        var batch: [AcquireRequest] = []
        while batch.count < Stealer.batchMax, let choice = stealer.next(of: &pass, at: now) {
            let task = choice.task
            guard let record = table.record(task) else { continue }
            if record.isCancelRequested, !record.state.isTerminal {
                closeCanceled(record, at: now, emit: emit)
                continue
            }
            stealer.ask(for: choice)
            batch.append(
                AcquireRequest(
                    task: task, birth: record.birth, restart: record.spec.restart,
                    attemptsMax: record.spec.attemptsMax, onPartition: record.spec.onPartition))
        }
        guard !batch.isEmpty else { return }
        emit(.observe(.claimsRequested(count: batch.count)))
        lock(.acquire(batch), at: now, emit: emit)
    }

    /// The node could not make a task's container: it takes no tasks for a while.
    mutating func couldNotMake(
        _ holding: Holding, reason: String, at now: Instant,
        emit: (NodeEffect) -> Void
    ) {
        if let pause = stealer.couldNotMake(at: now) {
            let text =
                "task \(holding.id.task): \(reason); this node takes no tasks for "
                + "\(Int(pause.seconds)) s"
            emit(.observe(.notice(.warning, text)))
        }
    }

    /// Gives other nodes the time to take a task whose container was not made here.
    ///
    /// A node that makes no containers stays the least loaded one, and would otherwise get the same
    /// task again after each backoff.
    mutating func leaveToOthers(_ holding: Holding, resting rest: Duration, at now: Instant) {
        guard othersMayRun(holding.spec, at: now) else { return }
        holdings[holding.id]?.isLeftUntil = now + rest * 2 + Node.restMin
    }

    /// A canceled task that nobody holds is closed by whoever comes first.
    private mutating func closeCanceled(
        _ record: TaskRecord, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        stealer.postpone(record.id, until: now + Node.cancelRetryInterval)
        if let attempt = record.latestAttempt {
            let rest = rest(awaiting: attempt.node, attempt.token, with: record.id)
            stealer.postpone(record.id, until: now + rest)
        }
        lock(
            .close(record.id, nil, TaskOutcome(kind: .canceled), birth: record.birth),
            at: now, emit: emit)
    }

    /// How long a node waits for a canceled task's end before it asks for it again.
    private static let cancelRetryInterval: Duration = .seconds(5)

    /// Why this node can never run the task, in words for a person; `nil` when it can.
    func hindrance(to spec: TaskSpec) -> String? {
        guard configuration.takesTasks else { return "takes no tasks (no container runtime)" }
        if let missing = spec.constraints.first(where: { !configuration.labels.contains($0) }) {
            return "does not carry the label \(missing)"
        }
        guard spec.resources.fits(within: configuration.capacity) else {
            return "is too small: the task asks for more than the node gives to all tasks"
        }
        if let forbidden = spec.volumes.first(where: { !isAllowed($0.source) }) {
            return "does not allow the volume \(forbidden.source) (--allow-volume)"
        }
        if case .directory(let root) = spec.rootfs, !isAllowed(root) {
            return "does not allow the root file system \(root) (--allow-volume)"
        }
        if !configuration.limitsResources, spec.asksForLimits, !spec.options.isBestEffort {
            return "can't limit memory, processors or processes: an ordinary user runs it"
        }
        return hindrance(to: spec.options)
            ?? spec.fieldsNotUnderstood.first.map {
                "runs an older version, which does not know all that the task asks for (field \($0))"
            }
    }

    private func hindrance(to options: ContainerOptions) -> String? {
        let capabilities = Capabilities.forbidden(
            options, allowed: configuration.capabilitiesAllowed)
        if let capability = capabilities.first {
            return "does not allow the capability \(capability) (--allow-cap)"
        }
        if options.network == .host, !configuration.allowsHostNetwork {
            return "does not give tasks its network (--allow-host-network)"
        }
        if options.diskBytes != nil, !options.isBestEffort, !configuration.limitsDisk {
            return "can't limit what tasks write to disk: its data directory has no project quotas"
        }
        if options.hasUserNamespace, !configuration.hasUsersToGive {
            return "has no users to give that are a task's own (--userns): an ordinary user runs it"
        }
        let roots: Set<String> = ["root", "0", "root:root", "0:0"]
        if let user = options.user, !configuration.hasOtherUsers, !roots.contains(user) {
            return "has no other users than root: an ordinary user without more runs it"
        }
        return nil
    }

    /// Whether tasks may have what is at a path of this machine; links are the runner's to follow.
    private func isAllowed(_ path: String) -> Bool {
        configuration.volumesAllowed.contains { directory in
            path == directory
                || path.hasPrefix(directory.hasSuffix("/") ? directory : directory + "/")
        }
    }
}
