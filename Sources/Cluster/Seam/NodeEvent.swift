package import Cron
package import Lock
package import Model

/// Everything that can happen to a node.
package enum NodeEvent: Sendable {
    /// Bytes from another node arrived; unverified, from anybody.
    case received([UInt8], from: PeerAddress, via: Channel)
    /// A stream with this member has closed; a hint that its daemon may have exited.
    case streamEnded(NodeID)
    /// Everything in the write that the ticket names is on disk.
    case persisted(PersistTicket)
    /// The write that the ticket names did not happen, nor will it (disk full, I/O error).
    case persistFailed(PersistTicket, reason: String)
    case container(ContainerID, ContainerEvent)
    /// The answer to `confirmGuard`.
    indirect case guardConfirmed(LeaseLimit)
    /// A client asks for something; exactly one `reply` with this ID will follow.
    case request(RequestID, NodeRequest)
    /// An excerpt of a log of this node was read, or could not be (`nil`: there is no such log).
    case logRead(LogReadID, LogChunk?)
    case image(ImageStoreEvent)
    /// The blob store reports something.
    indirect case blobs(BlobEvent)
    /// A container of this node was measured, or could not be (`nil`: it does not run).
    case measured(MeasureID, UsageSample?)
    /// The result of an exec session's command on this node.
    case execAnswered(ExecQueryID, ExecSessionReply)
    /// The current wall-clock time; sent first, then every few seconds, and before a container's
    /// `stopped`, whose time is on that clock.
    case wallClock(WallTime)
    /// The answer to `loadTimeZone`; `nil` when the machine lacks the zone.
    indirect case timeZone(String, ZoneRules?)
    /// The answer to `checkSystemFiles`: the paths at which a task would find nothing.
    case systemFilesChecked(missing: [String])
    /// The answer to `findPort`.
    case portFound(ContainerID, UInt16)
    /// How busy the machine really is; sent at least every few seconds.
    case pressure(MachinePressure)
    /// Time for the checks that have no deadline; sent every few seconds.
    case housekeeping
    /// What the running containers use, ordered by ID; sent every few seconds while any runs.
    case containersMeasured([MeasuredUse])
    /// The machine's devices have changed since the start.
    indirect case devicesChanged(DeviceOffer)
    /// The GPU driver's readings, empty if it does not answer; sent every few seconds.
    case gpusRead([GPUReading])
    /// The machine's faults have changed.
    case faultsChanged([MachineFault])
    /// The time that `nextDeadline` named has come.
    case deadlineReached
}
