import APIClient
import Console
import ControlAPI
import Glibc
import Workspace

/// Attaches to a newly submitted task, and relays its input, output, files and exit code.
struct AttachedRun {
    let connection: Connection
    let task: TaskView
    let submission: FileSubmission
    let interrupts: SignalForwarder
    let terminal: Terminal?
    let typing: InputForwarder?
    var offer: InputOffer?
    /// Whether each line begins with its rank.
    var isTagged = false
    /// Whether the checkpoint folder comes from `magpie.toml`.
    var hasDefaultCheckpoint = false

    /// Logs up to this size have been replicated to other nodes by the time the task ends.
    private static let copiedLogSizeBytes: UInt64 = 32 << 10

    /// Follows the task to its end.
    ///
    /// - Throws: `ClientExit` with the task's code, or `ClientFailure`.
    func run() async throws {
        defer { terminal?.restore() }
        let checkpoints = CheckpointNotices(
            for: submission.request.spec, isDefault: hasDefaultCheckpoint)
        let isUrgent = typing != nil || task.ranks?.count == 1
        let lines = LogLines(isTagged: isTagged, urgentRank: isUrgent ? 0 : nil)
        let liveSync = submission.liveSync(of: task)
        var files = liveSync?.ending ?? submission.fileReturn
        var whole = task
        whole.spec = task.spec ?? submission.request.spec
        let follower = submission.follows ? files.follower(of: whole) : nil
        let edits = EditSync(of: task.id, connection.following([task]))
        let following = Task { [task] in
            await edits?.follow()
            await liveSync?.follow(task.id)
            await follower?.follow()
        }
        let lookups = LookupReport(of: whole, connection)
        // A line would disturb a program that draws on the terminal.
        let watching = Task { [isRaw = terminal != nil] in if !isRaw { await lookups?.follow() } }
        defer { watching.cancel() }
        var attachment = Attachment(to: task.id, .init(), lines, connection.following([task]))
        attachment.isInteractive = true
        let ending: LogFeed.Ending
        do {
            let hint = QueueHint.begin(for: task, submission.hasParents, connection, checkpoints)
            defer { hint.cancel() }
            ending = try await attachment.print(follows: true)
        } catch {
            await Self.end(following)
            throw await failure(after: error, files, liveSync)
        }
        watching.cancel()
        await Self.end(following)
        terminal?.restore()
        interrupts.stop()
        typing?.end(of: ending.task)
        let offered = await offer?.end()
        var fileCode: Int32?
        if var ended = ending.task {
            ended.spec = ended.spec ?? submission.request.spec
            FileNotices.show(ended, isAttached: true)
            checkpoints.show(of: ended)
            fileCode = await returnFiles(of: ended, files, liveSync)
        }
        try checkInput(offered, of: ending.task)
        Output.notice(ending.gap)
        guard let ended = ending.task else { return }
        await Steps.showLostChanges(for: ended, sentAs: submission.request.spec, connection)
        let advice = await RetryAdvice(for: ended, connection)
        let code = TaskEnd.code(of: ended, lacksOutput: ending.lacksOutput, advice: advice)
        Output.notice(submission.explanation(for: ended))
        await lookups?.add(ended.storedParts)
        await EndHints.show(for: ended, submission, lookups, connection)
        await waitForSecondCopy(of: ended)
        throw ClientExit(code == 0 ? fileCode ?? 0 : code)
    }

    /// Throws if the task has not got all of its input.
    private func checkInput(_ offered: InputOffer.Outcome?, of ended: TaskView?) throws {
        if let loss = typing?.loss { throw ClientFailure(loss, code: 125) }
        if case .broken(let cause)? = offered, ended?.state != .complete {
            throw ClientFailure("the task was canceled, since \(cause)", code: 125)
        }
        if offered == .refused { Output.notice(UnreadInput()?.line()) }
    }

    private static func end(_ following: Task<Void, Never>) async {
        following.cancel()
        await following.value
    }

    /// Downloads the task's files; returns an exit code if that fails.
    private func returnFiles(of ended: TaskView, _ files: FileReturn, _ liveSync: LiveSync?) async
        -> Int32?
    {
        let code = await liveSync?.finish(ended)
        return await files.run(for: ended) ?? code
    }

    /// Waits up to 2 s for the outputs to be replicated, in case the node is switched off next.
    private func waitForSecondCopy(of ended: TaskView) async {
        guard ended.unconfirmed,
            ended.allOutputs.contains(where: {
                $0.files != nil || $0.log?.sizeBytes ?? 0 > Self.copiedLogSizeBytes
            })
        else { return }
        _ = try? await connection.task(ended.id, waiting: 2, timeout: .seconds(5))
    }

    /// Handles a run's error; if writing the output failed, stops the task and fetches its files.
    private func failure(after error: any Error, _ files: FileReturn, _ liveSync: LiveSync?) async
        -> any Error
    {
        // Check for a closed terminal, which may have caused this error.
        let isHungUp = interrupts.heedTerminal()
        await interrupts.settle()
        if files.isWanted {
            terminal?.restore()
            var waiter = TaskWaiter(of: [task], connection)
            if isHungUp || Output.failure != nil, let ended = try? await waiter.end(of: task.id) {
                interrupts.stop()
                _ = await returnFiles(of: ended, files, liveSync)
            } else {
                let command = files.command(for: task.id)
                Output.notice("to get the task's files, run: \(command)")
            }
        }
        return isHungUp ? Self.hangUp(of: task.id) : error
    }

    /// The error with which the client exits when its terminal was closed.
    static func hangUp(of task: String) -> ClientFailure {
        ClientFailure(
            "the terminal was closed, so the task is being stopped; see: client status \(task)",
            code: 128 + SIGHUP)
    }
}
