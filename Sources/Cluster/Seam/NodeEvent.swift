package import Cron
package import Lock
package import Model

/// Everything that can happen to a node.
package enum NodeEvent: Sendable {
    /// Bytes from another node arrived; unverified, from anybody.
    case received([UInt8], from: PeerAddress, via: Channel)
    /// A stream with this member has ended, for whatever reason: a hint that its daemon may have, too.
    case streamEnded(NodeID)
    /// Everything in the write that the ticket names is on disk.
    case persisted(PersistTicket)
    /// The write that the ticket names did not happen, nor will it (disk full, I/O error).
    case persistFailed(PersistTicket, reason: String)
    /// The container runtime tells about a container.
    case container(ContainerID, ContainerEvent)
    /// The answer to `confirmGuard`.
    indirect case guardConfirmed(LeaseLimit)
    /// A client asks for something; exactly one `reply` with this ID will follow.
    case request(RequestID, NodeRequest)
    /// An excerpt of a log of this node was read, or could not be (`nil`: there is no such log).
    case logRead(LogReadID, LogChunk?)
    /// The image store tells something.
    case image(ImageStoreEvent)
    /// The blob store reports something.
    indirect case blobs(BlobEvent)
    /// A container of this node was measured, or could not be (`nil`: it does not run).
    case measured(MeasureID, UsageSample?)
    /// A call's command was carried out at this node, or was refused.
    case called(CallQueryID, ExecSessionReply)
    /// The wall clock shows this now; sent first of all, then every few seconds, and before a
    /// container's `stopped`, which is told by that clock.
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
    /// The time that `nextDeadline` named has come.
    case deadlineReached
}

/// Names a request of a local client; drawn by the driver, unique in the process's life.
package struct RequestID: Hashable, Comparable, Sendable {
    /// The number.
    package var value: UInt64

    /// Makes a request ID.
    package init(_ value: UInt64) {
        self.value = value
    }

    /// Orders by number.
    package static func < (left: RequestID, right: RequestID) -> Bool {
        left.value < right.value
    }
}

/// Names one reading of a log; drawn by the core.
package struct LogReadID: Hashable, Comparable, Sendable {
    /// The number.
    package var value: UInt64

    /// Makes a reading's ID.
    package init(_ value: UInt64) {
        self.value = value
    }

    /// Orders by number.
    package static func < (left: LogReadID, right: LogReadID) -> Bool {
        left.value < right.value
    }
}

/// Names one measurement of a container; drawn by the core.
package struct MeasureID: Hashable, Sendable {
    /// The number.
    package var value: UInt64

    /// Makes a measurement's ID.
    package init(_ value: UInt64) {
        self.value = value
    }
}

/// Names one command of a call; drawn by the core.
package struct CallQueryID: Hashable, Sendable {
    /// The number.
    package var value: UInt64

    /// Makes a command's ID.
    package init(_ value: UInt64) {
        self.value = value
    }
}

/// What a node offers besides CPU and memory, after a change.
package struct DeviceOffer: Sendable {
    /// The amount of each resource.
    package var counts: ResourceCounts
    /// The devices behind some of the counts, one for each unit.
    package var devices: [Device]
    /// The devices that containers already have, by their new names.
    package var held: [ContainerID: [Device]]

    /// Describes an offer.
    package init(counts: ResourceCounts, devices: [Device], held: [ContainerID: [Device]]) {
        self.counts = counts
        self.devices = devices
        self.held = held
    }
}

/// How busy a machine really is, whoever keeps it so.
package struct MachinePressure: Hashable, Sendable {
    /// Memory that can still be had without swapping, in bytes.
    package var memoryAvailableBytes: UInt64
    /// Whether the disk that holds state has less room than it needs to go on safely, for bytes or for
    /// files, or can't be changed at all.
    package var isDiskFull: Bool

    /// Makes a report.
    package init(memoryAvailableBytes: UInt64, isDiskFull: Bool) {
        self.memoryAvailableBytes = memoryAvailableBytes
        self.isDiskFull = isDiskFull
    }
}
