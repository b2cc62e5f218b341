import FileTrees
import Glibc
import Model

/// Adapts a chunk's container plan so that it runs the chunk's members.
struct ChunkStager: Sendable {
    private let blobs: BlobStore
    private let program: String?
    private let entries = ArrayEntryReader()

    init(blobs: BlobStore, program: String?) {
        self.blobs = blobs
        self.program = program
    }

    /// Reads the chunk's entries and, if `magpie-chunk` will run them, writes its file of array
    /// members; this call blocks.
    ///
    /// - Throws: `WorkInputs.Failure` if the node lacks `magpie-chunk`, or a blob store or disk
    ///   error.
    func stage(
        _ chunk: ChunkSpec, _ plan: ContainerPlan, _ paths: ContainerPaths
    ) throws -> ContainerPlan {
        if !chunk.hasSeveralMembers {
            var entry: [UInt8]?
            try members(of: chunk) { entry = $1 }
            let text = entry.flatMap { String(validating: $0, as: UTF8.self) }
            // Run the array member directly only if its entry is UTF-8, as `config.json` requires.
            if entry == nil || text != nil { return try plan.runningMember(of: chunk, entry: text) }
        }
        let program = try usableProgram(for: plan)
        let file = MemberFile(
            chunk: chunk, stopSignal: paths.stopSignal(chosen: plan.spec.options.stopSignal),
            grace: plan.spec.grace,
            workFolder: plan.spec.files?.downloads.isEmpty == false ? TaskFiles.directory : nil,
            downloads: plan.spec.files?.downloads ?? [],
            hasIndexArgument: plan.spec.hasIndexArgument, template: MemberTemplate(plan.spec))
        try file.write(to: paths.memberFile) { try members(of: chunk, $0) }
        if chunk.hasSeveralMembers {
            try Files.write(text: "\(chunk.indices.count)", to: paths.memberCountMark)
        }
        return plan.runningMembers(
            of: chunk, program: program, memberFile: Files.realPath(paths.memberFile))
    }

    private func members(of chunk: ChunkSpec, _ body: (UInt32, [UInt8]?) throws -> Void) throws {
        guard let tree = chunk.entries?.digest else {
            for index in chunk.indices { try body(index, nil) }
            return
        }
        try entries.read(chunk.indices, in: tree, from: blobs.reader(of: tree)) { try body($0, $1) }
    }

    /// The real path of `magpie-chunk`; if it is unusable, the task is left to other nodes.
    func usableProgram(for plan: ContainerPlan) throws(WorkInputs.Failure) -> String {
        guard let program, let status = Files.target(program) else {
            throw .declined(
                "the node cannot run this task because magpie-chunk is missing; install it next "
                    + "to the daemon, and restart the daemon")
        }
        let isOwner = plan.account.user.user == 0 && !plan.spec.options.hasUserNamespace
        guard isOwner || status.st_mode & S_IXOTH != 0 else {
            throw .declined("the task's user cannot execute \(program); run: chmod 755 \(program)")
        }
        return Files.realPath(program)
    }
}
