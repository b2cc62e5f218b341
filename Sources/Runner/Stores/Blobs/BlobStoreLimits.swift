/// The limits and timeouts of a blob store.
struct BlobStoreLimits: Sendable {
    /// How long to keep blobs of interrupted transfers, and blobs reported to clients as present.
    var leftoverTime: Duration = .seconds(3_600)
    /// How long to keep uncommitted blobs while a data set's upload is unfinished.
    var longLeftoverTime: Duration = .seconds(7 * 86_400)
    /// The idle time after which an upload's blobs are the first to be removed for space.
    var uploadPauseMax: Duration = .seconds(30)
    /// How long uncommitted blobs are kept when space is needed but uploads never pause.
    var busyLeftoverTime: Duration = .seconds(900)
    /// The most blobs that are kept because a client was told that they are present.
    ///
    /// Further blobs may be garbage-collected; the commit then fails, and the client sends them.
    var leasesMax = 1 << 19
    /// The free space that transfers leave on the disk.
    ///
    /// It exceeds what a node needs to accept tasks, so that an upload cannot block new tasks.
    var reserveBytes = DiskSpace.sizeBytesMin + (8 << 20)
    /// How long a write of outputs to a full disk waits for the core to evict other trees.
    var roomWait: Duration = .seconds(15)
    /// The multiple of its budget at which the store starts to refuse transfers.
    ///
    /// A full store must still accept a budget-sized tree: the core evicts old trees only later.
    var overdraftFactor: UInt64 = 2
}
