package import Model

extension ContainerSupervisor {
    /// A command to `ContainerSupervisor`.
    package enum Command {
        /// Run a task that the lock has granted.
        indirect case run(Claim)
        /// Choose the checkpoint to resume from, now that the table has the peers' checkpoints.
        indirect case resume(ContainerID, CheckpointInquiries.Hearing)
        /// End a container, if this node runs it.
        case end(ContainerID, because: EndCause)
        /// Give up a claim that no session of this node holds any more.
        case forfeit(ContainerID)
        /// The lease has ended: give up the claims of `rerun` tasks, and freeze `pause` tasks.
        case leaseEnded
        /// Thaw a frozen container, whose claim the session holds.
        case thaw(ContainerID)
        /// Pass a signal on, or queue it until the program has started.
        case signal(ContainerID, Int32)
        /// Start the task's container if its attempt row is now on disk.
        case startIfReady(TaskID)
        /// Take over a task's settings in force, and enforce this time limit.
        indirect case update(ContainerID, TaskSpec, timeLimit: Duration?)
        /// Stop a container for another task, unless it is ending anyway.
        indirect case preempt(Preemption)
        /// Create a preemptor's container, if its victims have ended.
        case createIfRoom(ContainerID)
        /// Release a claim that still waits for files, victims or ranks; no attempt is counted.
        indirect case giveBack(ContainerID, reason: String)
        /// Advance a rank to its next step.
        indirect case rank(ContainerID, RankDuty.Order)
        /// Remove an exited container once its exit is on disk.
        case removeOnceStored(ContainerID)
        /// The final checkpoint is done; store the exited program's outputs next.
        indirect case checkpointTaken(ContainerID, Checkpoint?)
        /// The outputs are stored, as far as possible; report the program's end.
        indirect case outputsStored(ContainerID, AttemptOutputs)
        /// Stop waiting for one of an attempt's result trees to be copied to a peer.
        case outputCopied(ContainerID, BlobDigest)
        /// Forget an ended attempt: the lock has recorded its end.
        case settle(ContainerID)
    }

    /// The deadlines of a container.
    package enum Timer {
        /// The grace period after the stop signal is over.
        case graceEnded(ContainerID)
        /// The runner should have created the container, or failed, by now.
        case creationOverdue(ContainerID)
        /// The claim's victims should have ended by now.
        case roomOverdue(ContainerID)
        /// The task has reached its timeout.
        case timedOut(ContainerID)
        /// The store should have stored the outputs by now.
        case storeOverdue(ContainerID)
        /// The wait for the outputs to be copied has timed out, so close the task anyway.
        case copyOverdue(ContainerID)
    }
}
