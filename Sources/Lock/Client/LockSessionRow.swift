import Model

/// The session as stored on disk, for a daemon that restarts within its lease.
///
/// The row stays after the session has lapsed, because the next session must name its predecessor.
struct LockSessionRow: WireCodable {
    /// The session's ID; `none` before the first session.
    var id: SessionID
    var leaseUntil: Instant
    /// The machine on which the session was opened, used to detect a copied disk.
    var machine: MachineID
    /// The machine boot whose clock `leaseUntil` refers to.
    var machineBoot: MachineBoot

    static let key: [UInt8] = [1]

    func encode(into writer: inout ByteWriter) {
        id.encode(into: &writer)
        writer.signed(leaseUntil.nanoseconds)
        machine.encode(into: &writer)
        writer.fixed64(machineBoot.value)
    }

    init(id: SessionID, leaseUntil: Instant, machine: MachineID, machineBoot: MachineBoot) {
        self.id = id
        self.leaseUntil = leaseUntil
        self.machine = machine
        self.machineBoot = machineBoot
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        id = try SessionID(from: &reader)
        leaseUntil = Instant(nanoseconds: try reader.signed())
        machine = reader.remaining > 0 ? try MachineID(from: &reader) : .unknown
        machineBoot = reader.remaining > 0 ? MachineBoot(try reader.fixed64()) : .unknown
    }
}
