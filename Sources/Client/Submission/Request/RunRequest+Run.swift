package import APIClient
import Console
import ControlAPI
import Glibc
import OperatingSystem
import Workspace

extension RunRequest {
    /// Submits the task, and follows it until it ends unless it is detached.
    ///
    /// - Throws: `ClientExit` with the task's code, or the cause of a failure.
    package func run(on connection: Connection) async throws {
        _ = try checkedSpec()
        if let reading = readingInputFile { return try await reading.run(on: connection) }
        guard !(hasInput && isDetached) else {
            throw ClientFailure(run: "--stdin cannot be combined with --detach; omit one of them")
        }
        let terminal =
            spec.terminal == nil || isDetached
            ? nil : try Terminal(isRead: hasInput, command: "run")
        let idFile = try idFile.map(IDFile.init)
        let ports = try await PublishedPorts(
            ports, isDetached: isDetached, isArray: isArray, connection)
        var request = self
        if ports != nil, JupyterServer.needsFlag(spec) {
            request.spec.command.append(JupyterServer.flag)
            Output.notice(
                "adding \(JupyterServer.flag), since the task runs as its container's root")
        }
        // Prepare before catching signals, so that Ctrl-C aborts the pull or the upload.
        var (id, submission) = try await request.prepare(on: connection, linksFolder: true)
        submission.isAttached = !isDetached
        let shared = mayOfferInput ? SharedInput() : nil
        submission.offersInput = shared != nil
        let isToldOfInput = shared != nil || showUnreadInput()
        // Check for unread input again at the end: the pipe's writer may be slow to start.
        defer { if !isToldOfInput { _ = showUnreadInput() } }
        let runsAgain = ![nil, "never", "on-node-loss"].contains(spec.restart)
        let interrupts =
            isDetached
            ? nil
            : SignalForwarder(task: id, runsAgain: runsAgain, isArray: isArray, terminal: terminal)
        let reply = try await hasLiveSync ? submission.submitWithLiveSync() : submission.submit()
        idFile?.write(reply.task.id)
        // Start forwarding signals first: the notices may prompt the user to press Ctrl-C.
        interrupts?.attach(to: connection)
        Output.notice(reply.notice)
        Output.notice(StartTime.notice(for: spec, now: .now))
        guard let interrupts else { return Output.line(ShortID.shown(reply.task.id)) }
        submission.noteRun(of: reply.task)
        guard !isArray else {
            return try await AttachedArray(reply.task, submission, interrupts, connection)
                .run(isTagged: isTagged, keepsOrder: keepsOrder)
        }
        var typing: InputForwarder?
        if hasInput || terminal != nil {
            typing = InputForwarder(
                connection: connection, sendsInput: hasInput, terminal: terminal)
            terminal?.makeRaw(keepsInterrupt: true)
            typing?.begin(.task(id))
        }
        let offer = shared.map { InputOffer($0, to: reply.task.id, connection) }
        await offer?.begin()
        let run = AttachedRun(
            connection: connection, task: reply.task, submission: submission,
            interrupts: interrupts, terminal: terminal, typing: typing, offer: offer,
            isTagged: isTagged,
            hasDefaultCheckpoint: defaults.options.contains { $0.key == "checkpoint" })
        guard let ports else { return try await run.run() }
        try await ports.forward(to: reply.task, during: run.run)
    }

    /// Whether files come back while the task runs.
    var hasLiveSync: Bool {
        spec.sync != true && files.here && !isDetached && !isArray && spec.nodes == nil
            && (spec.terminal != nil || !ports.isEmpty)
    }

    private var isArray: Bool { spec.array != nil }
    private var hasInput: Bool { spec.stdin == true }
    private var mayOfferInput: Bool {
        !hasInput && !isDetached && !isArray && spec.terminal == nil && spec.nodes == nil
    }

    /// A copy of this request with `-i` added, for a run in a project whose standard input is a
    /// file of which nothing has been read (decision 148).
    private var readingInputFile: RunRequest? {
        guard files.project != nil, !hasInput, !isDetached, !isArray, spec.terminal == nil,
            spec.restart == nil,
            spec.checkpoint == nil, spec.nodes == nil, UnreadInput.isFile
        else { return nil }
        var request = self
        request.spec.stdin = true
        return (try? request.checkedSpec()).map { _ in request }
    }

    /// Warns that data on standard input does not reach the task; returns whether it warned.
    private func showUnreadInput() -> Bool {
        guard !hasInput, let input = UnreadInput(),
            !input.status.isSameFile(as: entries.flatMap { Files.target($0.path) })
        else { return false }
        let cure =
            isDetached || isArray
            ? "-i is only for one attached task, so "
                + (files.here ? "" : "send it with --upload, and ")
                + "read it in the task, as in sh -c 'COMMAND <FILE'" : "to send it, add -i"
        Output.notice(input.line(cure: cure))
        return true
    }
}
