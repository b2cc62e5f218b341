import Model

/// How the members of a chunk change its container's command, environment and mounts.
extension ContainerPlan {
    /// Where `magpie-chunk` is mounted: in `/dev`, so that it hides no file of the image.
    static let chunkProgramTarget = "/dev/.magpie-chunk"
    /// The container path of the file that lists the chunk's array members.
    static let memberFileTarget = "/dev/.magpie-members"

    /// Whether the program varies by array member, and so can't be checked in advance.
    var hasEntryAsProgram: Bool {
        spec.chunk?.entries != nil && spec.command.first == ArrayEntries.placeholder
            || MemberTemplate(spec)?.variesProgram == true
    }

    /// Returns a plan that runs a chunk's only array member directly, without `magpie-chunk`.
    func runningMember(of chunk: ChunkSpec, entry: String?) throws -> ContainerPlan {
        var plan = self
        var settings = ["MAGPIE_ARRAY_ID=\(chunk.array)", "MAGPIE_ARRAY_INDEX=\(chunk.indices[0])"]
        if let entry { settings.append("MAGPIE_ENTRY=\(entry)") }
        if let word = entry ?? (spec.hasIndexArgument ? "\(chunk.indices[0])" : nil) {
            plan.spec.command = spec.command.map { $0 == ArrayEntries.placeholder ? word : $0 }
        }
        if let edits = try MemberTemplate(spec)?.edits(
            of: chunk.indices[0], entry: entry.map { Array($0.utf8) })
        {
            for (position, text) in edits.words {
                plan.spec.command[position] = String(decoding: text, as: UTF8.self)
            }
            settings += edits.settings
        }
        plan.spec.environment = BundleWriter.merge(spec.environment, settings)
        return plan
    }

    /// Returns a plan in which `magpie-chunk` runs the chunk's array members.
    ///
    /// `program` and `memberFile` are real paths on the host.
    func runningMembers(of chunk: ChunkSpec, program: String, memberFile: String) -> ContainerPlan {
        var plan = self
        plan.spec.command = [Self.chunkProgramTarget, Self.memberFileTarget] + spec.command
        plan.spec.environment = BundleWriter.merge(
            spec.environment, ["MAGPIE_ARRAY_ID=\(chunk.array)"])
        if chunk.hasSeveralMembers { plan.allowOwnProcess() }
        plan.mountOwn(program, at: Self.chunkProgramTarget)
        plan.mountOwn(memberFile, at: Self.memberFileTarget)
        return plan
    }

    /// Raises the process limit by one for `magpie-chunk`, which runs beside the program.
    mutating func allowOwnProcess() {
        if spec.pidsMax < Self.pidsMaxOfKernel { spec.pidsMax += 1 }
    }

    /// `PID_MAX_LIMIT`, the highest process limit that a cgroup accepts.
    private static let pidsMaxOfKernel: UInt32 = 4 << 20
}
