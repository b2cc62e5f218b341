import Cluster
import ControlAPI
import Model

extension TaskView {
    /// A copy of this view with the array member's ID and place; unchanged if `member` is `nil`.
    func naming(_ member: ArrayMember?) -> TaskView {
        guard let member else { return self }
        var view = self
        view.id = member.name.description
        view.member = MemberView(
            array: member.name.array, index: member.index, chunk: member.chunk.number)
        return view
    }

    /// A copy of this array's view that lists the indices of its failed or lost members.
    func naming(failures: MemberIndices) -> TaskView {
        var view = self
        view.array?.failedIndices = failures.isEmpty ? nil : failures.description
        return view
    }
}

extension ArrayProgressView {
    /// The progress of an array; `nil` for any other task.
    init?(_ task: TaskStatus) {
        guard let spec = task.spec.array, let array = task.array else { return nil }
        let counts = TaskState.allCases.map { ($0.rawValue, array.counts[$0] ?? 0) }
        self.init(
            members: spec.indices.count, chunks: spec.chunkCount,
            counts: Dictionary(uniqueKeysWithValues: counts), stopReason: array.stopReason)
        guard !task.spec.retried.isEmpty else { return }
        retryOf = task.spec.retried.map { "\($0.id)" }
        if task.spec.omittedMemberCount > 0 { omittedMembers = task.spec.omittedMemberCount }
    }
}

extension AttemptOutputs {
    /// Warnings about the attempt's files.
    var notices: [String] {
        let overwrite = overwritten.map {
            "members of one chunk wrote the same file, and only the last version is kept: \($0); "
                + "give each member's files their own names, or use --chunk 1 and --apart DIR"
        }
        return [inputNotice, overwrite].compactMap { $0 }
    }
}

extension OutputsView {
    /// How many different notices an array shows.
    private static let noticesMax = 5

    /// The errors and notices of an array's chunks; `nil` when there are none.
    ///
    /// Until the array has ended, only the first page of results is read.
    init?(ofArray task: TaskStatus, _ results: ChunkResults) {
        guard let array = task.spec.array else { return nil }
        var unstored: (first: Int, cause: String, count: Int)?
        var notices: [String] = []
        var remarks = ChunkRemarks(of: array)
        results.forEach(below: task.state.isTerminal ? .max : ResultPage.chunkCount) { chunk in
            remarks.add(chunk.outputs, of: chunk.number)
            guard task.spec.mayHaveOutputs else { return }
            if let cause = chunk.outputs.failure {
                unstored = unstored ?? (chunk.number, cause, 0)
                unstored?.count += 1
            }
            for notice in chunk.outputs.notices
            where notices.count < Self.noticesMax && !notices.contains(notice) {
                notices.append(notice)
            }
        }
        guard unstored != nil || !notices.isEmpty || remarks.views != nil else { return nil }
        let error = unstored.map { first, cause, count in
            let indices = array.indices(ofChunks: first...first)
            return "\(cause) (\(indices.count == 1 ? "member" : "members") \(indices)"
                + (count == 1 ? ")" : ", and \(count - 1) more of the chunks)")
        }
        self.init(error: error, notices: notices.isEmpty ? nil : notices)
        self.remarks = remarks.views
    }
}

extension ChunkView {
    /// What the API shows of a chunk that has ended; `nil` for any other task.
    init?(_ task: TaskStatus) {
        guard let chunk = task.spec.chunk else { return nil }
        self.init(
            number: chunk.number, indices: chunk.indices.description,
            state: RunState(task.state.rawValue))
        if task.state == .failed || task.state == .lost {
            let failed = chunk.indices.indices.filter { task.state(ofMemberAt: $0) != .complete }
            failedIndices = MemberIndices(rising: failed.map { chunk.indices[$0] }).description
        }
        (exitCode, reason) = (task.exit?.code, task.reason)
        node = task.nodeName ?? task.node.map { "\($0)" }
        outputs = OutputsView(task.outputs, orFolderOf: task.attempts)
        if task.keeping.summary.tally.fate != .unfetched { results = ResultsView(task.keeping) }
        hasOutput = task.mayHaveOutput
        attempt = task.attempt > 1 ? task.attempt : nil
    }
}

extension TaskStatus {
    /// Whether the chunk may have a log; `false` only if it completed without output.
    var mayHaveOutput: Bool { state != .complete || outputs.log != nil || outputs.isLogUnstored }
}

extension Node {
    /// What the API shows of a task's dependencies, whose parents may be other users' tasks.
    func dependencies(of task: TaskStatus, for caller: Caller) -> [DependencyStatusView] {
        task.dependencies.map { status in
            let parent = spec(of: status.dependency.parent)
            return DependencyStatusView(
                task: "\(status.dependency.parent)", condition: status.dependency.condition.name,
                upload: status.dependency.upload,
                state: status.parentState.map { RunState($0.rawValue) }, met: status.isMet,
                name: parent?.name, command: parent?.name == nil ? parent.map(caller.title) : nil)
        }
    }
}
