/// The user and group IDs that a task must run as, taken from the node where it was submitted.
package struct UnixAccount: Hashable, Sendable {
    /// The user ID.
    package var user: UInt32
    /// The ID of the primary group.
    package var group: UInt32
    /// The IDs of the supplementary groups, in ascending order.
    package var otherGroups: [UInt32]

    /// The most supplementary groups, since older nodes cannot relay a field above 1,024 bytes.
    package static let otherGroupsMax = 200

    /// Makes an account, with the lowest `otherGroupsMax` of the supplementary groups.
    package init(user: UInt32, group: UInt32, otherGroups: [UInt32] = []) {
        self.user = user
        self.group = group
        self.otherGroups = Array(
            Set(otherGroups).subtracting([group]).sorted().prefix(UnixAccount.otherGroupsMax))
    }
}

extension UnixAccount: WireCodable {
    /// Writes the user, the group and the other groups.
    package func encode(into writer: inout ByteWriter) {
        writer.varint(UInt64(user))
        writer.varint(UInt64(group))
        writer.list(otherGroups) { $0.varint(UInt64($1)) }
    }

    package init(from reader: inout ByteReader) throws(CodecError) {
        user = try reader.varint32()
        group = try reader.varint32()
        otherGroups = try reader.list(max: UnixAccount.otherGroupsMax) {
            (reader) throws(CodecError) in try reader.varint32()
        }
    }
}

/// A UID, and the name that it has on the node where a task was submitted.
package struct NamedUser: Hashable, Comparable, Sendable {
    /// The user ID.
    package let id: UInt32
    /// The account's name, or the UID as text if it has none.
    package let name: String

    package init(id: UInt32, name: String) { (self.id, self.name) = (id, name) }

    /// Orders by UID, then by name.
    package static func < (left: NamedUser, right: NamedUser) -> Bool {
        (left.id, left.name) < (right.id, right.name)
    }
}

/// A node on which a user's UID belongs to someone else.
package struct UserMismatch: Hashable, Sendable {
    /// The user whose tasks the node must not run.
    package let user: NamedUser
    /// The name that the UID has on the node.
    package let holder: String
    /// Whether the node admits the user's account, under another UID.
    package var hasAccount = false

    package init(_ user: NamedUser, holder: String) { (self.user, self.holder) = (user, holder) }

    /// Reads the `subject` of a fault of the kind `userMismatch`.
    package init?(_ fault: MachineFault) {
        let parts = fault.subject.split(separator: ":", maxSplits: 2)
        guard fault.kind == .userMismatch, parts.count == 3, let id = UInt32(parts[0]) else {
            return nil
        }
        self.init(NamedUser(id: id, name: String(parts[2])), holder: String(parts[1]))
    }

    /// The mismatch as the node reports it to its peers.
    package var fault: MachineFault {
        MachineFault(.userMismatch, "\(user.id):\(holder):\(user.name)")
    }
}

extension TaskSpec {
    /// Whether the task mounts files of its node; valid only before its image is resolved.
    package var usesHostFiles: Bool { !volumes.isEmpty || rootfs.directoryPath != nil }

    /// The UID of `nobody`, which stands for a submitter without an account.
    package static let nobodyID: UInt32 = 65_534

    /// The person whose UID the task uses on its node; `nil` if it uses none.
    ///
    /// Releases before 0.7.0 record no `accountName`. The account is then the submitter's, unless
    /// root has retried the task.
    package var namedUser: NamedUser? {
        guard let account, account.user != Self.nobodyID,
            let name = accountName ?? (submitter == "root" ? nil : submitter)
        else { return nil }
        return NamedUser(id: account.user, name: name)
    }
}
