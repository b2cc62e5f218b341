package import Gossip
package import Lock
package import Model

/// Everything that a node can ask of its surroundings.
///
/// The driver performs effects in order and decides nothing. What must wait for the disk is held
/// back by the core until the ticket returns.
package enum NodeEffect: Sendable {
    /// Send bytes to another node; sending may fail silently, and the core retries where needed.
    ///
    /// On a stream, the peer must authenticate with the given node ID, unless that ID is `.none`.
    case send([UInt8], to: PeerAddress, of: NodeID, via: Channel)
    /// Write to disk, all or nothing, then answer `persisted` or `persistFailed`.
    ///
    /// Writes are performed in order, and may share a transaction. When one fails, so do all that
    /// were requested before the core saw the failure: the disk never holds a later write without
    /// the earlier ones.
    case persist([DurableWrite], PersistTicket)
    /// Do something with a container.
    indirect case container(ContainerID, ContainerCommand)
    /// Set the time at which the guard kills or freezes the containers that need the lease.
    ///
    /// The guard acts even if the daemon fails. It must be armed before any of these containers is
    /// created.
    case armGuard(until: Instant)
    /// Check that the guard has received its latest deadline.
    ///
    /// Answer `guardConfirmed` only if the guard certainly has it, or if there is no guard.
    indirect case confirmGuard(LeaseLimit)
    /// Read a local log, waiting up to the given time for output; always answered by `logRead`.
    case readLog(LogReadID, ContainerID, LogStart, waitAtMost: Duration)
    /// Perform a command on this node's copy of a container log from another node.
    case logCopy(ContainerID, LogCopyCommand)
    /// Measure a local container's resource usage; always answered by `measured`.
    case measure(MeasureID, ContainerID)
    /// Do something with this node's image store.
    case image(ImageStoreCommand)
    /// Do something with this node's blob store.
    indirect case blobs(BlobCommand)
    /// Perform an exec session's command on a local container; always answered by `execAnswered`.
    case execSession(ExecQueryID, ContainerID, ExecSessionKey, ExecSessionCommand)
    /// A key rotation is durable: replace the old key file, and renew the TLS identity.
    case keepKey(PublicKey)
    /// Read the rules of an IANA time zone; always answered by `timeZone`, even on failure.
    case loadTimeZone(String)
    /// Check whether a task without an image would find these paths; answered by
    /// `systemFilesChecked`.
    ///
    /// Only one check runs at a time.
    case checkSystemFiles([String])
    /// Check whether a user's UID has another name on this machine; always answered by `userChecked`.
    indirect case checkUser(NamedUser)
    /// Find a free TCP port on this machine for a task's rank 0, and answer `portFound` if there is one.
    case findPort(ContainerID)
    /// Post a message to a user's chat service; always answered by `posted`.
    indirect case post(PostID, Destination, String)
    /// Answer a client's request.
    case reply(RequestID, NodeReply)
    /// Exit the process with this error; the node emits no further effects.
    case stop(reason: String)
    /// Report to logs, metrics and event streams.
    case observe(Observation)
}
