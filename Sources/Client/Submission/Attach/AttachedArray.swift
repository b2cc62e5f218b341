import Model
import APIClient
import Console
import ControlAPI
import Synchronization
import Workspace

/// Attaches to a newly submitted array, and relays its progress, output, files and exit code.
final class AttachedArray {
    private let connection: Connection
    private let array: TaskView
    private let submission: FileSubmission
    private let interrupts: SignalForwarder
    private let files: FileReturn
    private let grid: Grid?
    private let download: Download?
    private let follower: Follower?
    private let lookups: LookupReport?
    private let bar = ArrayProgressBar()
    private var feed: ChunkFeed
    /// The size of the array's output files that are not downloaded.
    private var keptSizeBytes: UInt64 = 0
    /// How many chunks failed to store their outputs, in a run that does not download them.
    private var unstoredCount = 0
    private var failureCount = 0
    private var notices = FileNotices()
    private var resumed: ResumedMembers

    /// How many failed array members are reported individually.
    private static let failuresShownMax = 10

    init(
        _ array: TaskView, _ submission: FileSubmission, _ interrupts: SignalForwarder,
        _ connection: Connection
    ) {
        let connection = connection.following([array])
        (self.array, self.submission) = (array, submission)
        (self.interrupts, self.connection) = (interrupts, connection)
        feed = ChunkFeed(of: array.id, connection)
        grid = try? submission.request.spec.checkedGrid()
        var (files, array) = (submission.fileReturn, array)
        array.spec = array.spec ?? submission.request.spec
        follower = submission.follows ? files.follower(of: array) : nil
        lookups = LookupReport(of: array, connection)
        self.files = files
        resumed = ResumedMembers(of: array, files.api)
        download = files.download(of: array)
    }

    /// Follows the array to its end.
    ///
    /// - Throws: `ClientExit` with the array's code, or `ClientFailure`.
    func run(isTagged: Bool, keepsOrder: Bool) async throws {
        interrupts.beforeExit { [bar, download] in
            bar.finish()
            download?.halt()
        }
        var printer = MemberPrinter()
        if isTagged { printer.tag = { [self] in try entry(of: $0) ?? "\($0)" } }
        printer.memberFailed = { [self] in try report($0, $1) }
        var output = ArrayOutput(of: array.id, connection, keepsOrder: keepsOrder, printer: printer)
        let hint = QueueHint.begin(for: array, submission.hasParents, connection, .init())
        defer { hint.cancel() }
        let following = Task { [follower] in await follower?.follow() }
        let watching = Task { [lookups] in await lookups?.follow() }
        defer { watching.cancel() }
        var ended: TaskView
        do {
            defer { bar.finish() }
            bar.start()
            ended = try await feed.follow(progress: bar.update) { chunks in
                try await output.take(chunks)
                try await takeFiles(of: chunks)
            }
            try await output.finish()
        } catch {
            following.cancel()
            await following.value
            throw await failure(after: error)
        }
        following.cancel()
        watching.cancel()
        await following.value
        interrupts.stop()
        let hasFiles = try await reporting(code: 125) { try await reportFiles(of: ended) }
        if ended.state == .failed {
            ended.array?.failedOn = try? await connection.task(array.id).array?.failedOn
        }
        ended.spec = ended.spec ?? submission.request.spec
        await Steps.showLostChanges(for: ended, sentAs: submission.request.spec, connection)
        let advice = await RetryAdvice(for: ended, connection)
        let code = TaskEnd.code(of: ended, lacksOutput: output.printer.hasGap, advice: advice)
        await EndHints.show(for: ended, submission, lookups, connection)
        if code == 0, LiveLine.isAvailable, let progress = ended.array {
            let time = ended.runTime(at: .now).map { " in \(DurationText.precise($0))" } ?? ""
            Output.notice("\(ArrayText.counts(progress))\(time)")
        }
        throw ClientExit(code == 0 && !hasFiles ? 125 : code)
    }

    /// An array member's entry as one line that is safe to print.
    private func entry(of index: UInt32) throws -> String? {
        if let values = grid?.text(of: index) { return TerminalText.escaped(values) }
        return try submission.entries?.entry(index).map {
            TerminalText.escaped(String(decoding: $0, as: UTF8.self))
        }
    }

    private func report(_ index: UInt32, _ end: MemberEndView) throws {
        guard [.failed, .lost].contains(end.state) else { return }
        failureCount += 1
        guard failureCount <= Self.failuresShownMax else { return }
        var member = array
        (member.state, member.exitCode, member.reason) = (end.state, end.exitCode, end.reason)
        member.causes = end.causes
        let words =
            TaskEnd.words(on: member)
            ?? "failed\(end.exitCode.map { " with exit code \($0)" } ?? "")"
        let entry = try entry(of: index).map { " (\(Screen.cut($0, to: 100)))" } ?? ""
        Output.notice("member \(index)\(entry) \(words)")
        guard failureCount == 1 else { return }
        Output.notice(submission.explanation(for: member))
        guard member.has(.programMissing) else { return }
        Output.notice(RunLine.shellHint(for: array))
    }

    private func parts(of chunks: [ChunkView]) -> [ResultPart] {
        chunks.map { ResultPart($0, of: array.id) }
    }

    private func takeFiles(of chunks: [ChunkView]) async throws {
        notices.show(chunks)
        await resumed.note(chunks)
        await lookups?.add(parts(of: chunks))
        if let download { return try await download.merge(parts(of: chunks)) }
        for chunk in chunks {
            guard let error = chunk.outputs?.error else { continue }
            unstoredCount += 1
            guard unstoredCount <= Self.failuresShownMax else { continue }
            Output.notice("the files of \(chunk.members) were not stored: \(error)")
        }
        for files in chunks.compactMap(\.outputs?.files) { keptSizeBytes += files.sizeBytes }
    }

    /// Ends the download; returns whether all results are in their places, or stored if none are wanted.
    private func reportFiles(of ended: TaskView) async throws -> Bool {
        resumed.report()
        let outcome = await download?.finish()
        await notices.showRemarks(of: array.id, connection, hasFiles: outcome?.copiedCount != 0)
        let command = files.command(for: array.id)
        guard let download, let outcome else {
            if keptSizeBytes > 0 {
                Output.notice(
                    "the members wrote files (\(UsageText.bytes(keptSizeBytes))); to get them, "
                        + "run: \(command)")
            }
            return unstoredCount == 0
        }
        guard !outcome.isIncomplete else {
            Output.notice("some files did not come back; to try again, run: \(command)")
            return false
        }
        guard ended.started != nil else { return true }
        let isMatched = files.report(unmatched: outcome.unmatched)
        try download.compare()
        return isMatched && !outcome.isWrong
    }

    /// Handles an error while attached to the array; if writing its output failed, cancels the
    /// array and fetches its files.
    private func failure(after error: any Error) async -> any Error {
        let isHungUp = interrupts.heedTerminal()
        await interrupts.settle()
        if let download, files.isWanted {
            var isWhole = isHungUp || Output.failure != nil
            if isWhole {
                isWhole =
                    (try? await feed.follow(handle: { try await download.merge(parts(of: $0)) }))
                    != nil
            }
            await download.finish()
            if !isWhole {
                Output.notice("to get the array's files, run: \(files.command(for: array.id))")
            }
        }
        let cause = (error as? WriteFailure).map { Attachment.failure(of: $0, task: array.id) }
        return isHungUp ? AttachedRun.hangUp(of: array.id) : cause ?? error
    }
}

/// Shows an array's progress on a terminal.
private final class ArrayProgressBar: Sendable {
    private let progress = Mutex(ArrayProgress())
    private let live = LiveLine()

    func start() {
        live.start { [weak self] columns in
            self?.progress.withLock { $0.text(columns: columns, at: .now) } ?? ""
        }
    }

    func update(_ view: ArrayProgressView) { progress.withLock { $0.update(view, at: .now) } }

    func finish() { live.finish() }
}
