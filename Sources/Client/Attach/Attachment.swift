import AsyncHTTPClient
import ControlAPI
import Foundation
import Glibc
import Model
import NIOCore
import NIOHTTP1

/// Stays with a task to its end, and passes on its output.
struct Attachment {
    let connection: Connection
    /// The task's whole ID.
    let task: String
    var showsStdout = true
    var showsStderr = true
    /// Whether a person waits here for a task that was just submitted.
    var isInteractive = true
    /// Whether it is over with one attempt, whatever becomes of the task.
    var isOfOneAttempt = false
    /// Which part of the output is asked for: parameters of the request, such as `tail=5`.
    var selection: [String] = []
    /// How lines are shown.
    var lines = LogLines()
    /// Whether the task has dependencies, which a person is told about.
    var hasParents = false
    /// The wait of which the person was told at the submission.
    var announcedWait: WaitView?
    /// Tells the person about the task's checkpoints.
    var checkpoints: CheckpointNotices?

    /// How long the output of a task that has ended may stay away: until a lost node is known as such.
    private static let outputAbsenceMax: Duration = .seconds(20)
    /// How long the node may stay away before a person is told.
    static let absenceSilent: Duration = .seconds(2)

    /// How following came to its end.
    struct Ending {
        var task: TaskView?
        /// Why the rest of the output is missing.
        var gap: String?
        /// Whether output was gone before it was read.
        var hasGap = false

        /// The exit code for somebody who counts on all of the output; says so when some is missing.
        func code(of task: TaskView) -> Int32 {
            let code = Attachment.code(of: task)
            guard hasGap || gap != nil else { return code }
            Output.error(
                "client: output may be missing; write important output to a file, and get it "
                    + "with: client run --download FILE")
            return code == 0 ? 125 : code
        }
    }

    /// What is carried from one connection to the next.
    struct Progress {
        var cursor: String?
        var absence = NodeAbsence()
        /// When there was output, or could have been.
        var lastOutput = WakingClock.now
        var isGapTold = false
        var hasGap = false
        var lines = LogLines()

        /// Notes what a frame says of the output; what a lost attempt lacks is no loss to a later one.
        mutating func heed(_ frame: LogFrame) {
            if frame.hasGap == true { hasGap = true }
            if frame.isNewAttempt == true { hasGap = false }
            if let next = frame.cursor { cursor = next }
        }
    }

    /// How a stream of frames came to its end.
    private enum StreamEnd {
        case broken
        case ended(TaskView)
        /// All that was asked for was shown.
        case past
    }

    /// Follows the task to its end, over broken connections and restarts of the node.
    func follow() async throws -> Ending {
        let hint =
            isInteractive
            ? QueueHint.begin(
                for: task, told: announcedWait, hasParents: hasParents, connection,
                checkpoints: checkpoints)
            : nil
        defer { hint?.cancel() }
        var progress = Progress(lines: lines)
        defer { try? deliver(progress.lines.finish()) }
        while true {
            do {
                switch try await readFrames(&progress) {
                case .ended(let task): return Ending(task: task, hasGap: progress.hasGap)
                case .past: return Ending(hasGap: progress.hasGap)
                case .broken: break
                }
            } catch let error as ServerError {
                if let ending = try await ending(without: error, &progress) { return ending }
            } catch let error as ClientFailure {
                throw error
            } catch {
                // The next node gets its full time to find the output.
                progress.lastOutput = WakingClock.now
                try progress.absence.check(connection, task: task, after: error)
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// The output can't be had now: the task's end is still to be learned.
    private func ending(
        without error: ServerError, _ progress: inout Progress
    ) async throws -> Ending? {
        guard !isOfOneAttempt, ["unavailable", "not_found", "overloaded"].contains(error.code)
        else { throw error }
        let view: TaskView
        do {
            view = try await state()
        } catch is Unreachable {
            try progress.absence.check(connection, task: task)
            return nil
        } catch let second as ServerError where second.code == "unavailable" {
            try progress.absence.check(connection, task: task)
            return nil
        }
        progress.absence.noteSign()
        // A node that is only slow, or asked too much, will give the output later.
        let isWorthWaiting =
            error.code == "overloaded"
            || error.code == "unavailable"
                && WakingClock.now - progress.lastOutput < Attachment.outputAbsenceMax
        if view.isTerminal, !isWorthWaiting { return Ending(task: view, gap: error.message) }
        if !progress.isGapTold { Output.error("client: \(error.message)") }
        progress.isGapTold = true
        return nil
    }

    private func state() async throws -> TaskView {
        try await connection.ask(.GET, APIPaths.task(task), as: TaskView.self)
    }

    /// Reads frames until the task's end, or until the connection breaks.
    private func readFrames(_ progress: inout Progress) async throws -> StreamEnd {
        var parameters = ["follow=true"] + selection
        if let cursor = progress.cursor { parameters.append("from=\(cursor)") }
        let path = "\(APIPaths.task(task))/logs?" + parameters.joined(separator: "&")
        let body = try await connection.stream(path, accept: APIPaths.frames)
        // The node was there until the connection broke.
        defer { progress.absence.noteSign() }
        var lines = FrameLines<LogFrame>()
        // Output is shown once its cursor is known: after a break it is not shown twice.
        var held: [LogFrame] = []
        for try await chunk in body {
            progress.lastOutput = WakingClock.now
            progress.absence.noteReturn()
            for frame in try lines.take(chunk.readableBytesView) {
                held.append(frame)
                guard frame.cursor != nil || frame.end != nil || frame.isPast == true else {
                    continue
                }
                for frame in held { try show(frame, &progress) }
                held = []
                if let end = frame.end { return .ended(end) }
                if frame.isPast == true { return .past }
            }
        }
        return .broken
    }

    /// Shows the output that there is, without waiting for more.
    @discardableResult
    func showOnce() async throws -> Ending {
        let parameters = selection.isEmpty ? "" : "?" + selection.joined(separator: "&")
        let body = try await connection.stream(
            "\(APIPaths.task(task))/logs\(parameters)", accept: APIPaths.frames)
        var lines = FrameLines<LogFrame>()
        var progress = Progress(lines: self.lines)
        defer { try? deliver(progress.lines.finish()) }
        do {
            for try await chunk in body {
                for frame in try lines.take(chunk.readableBytesView) { try show(frame, &progress) }
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: connection.name, error)
        }
        return Ending(hasGap: progress.hasGap)
    }

    private func show(_ frame: LogFrame, _ progress: inout Progress) throws {
        if let notice = frame.notice { Output.error("client: \(notice)") }
        try deliver(progress.lines.take(frame))
        if frame.end != nil { try deliver(progress.lines.finish()) }
        if frame.isNewAttempt == true, isInteractive {
            Output.error(
                "client: the task runs again, and the output of its new attempt follows; to learn "
                    + "why, run: client status \(task)")
        }
        progress.heed(frame)
    }

    private func deliver(_ pieces: [LogLines.Piece]) throws {
        do {
            for (isError, bytes) in pieces where isError ? showsStderr : showsStdout {
                try Output.deliver(bytes, to: isError ? 2 : 1)
            }
        } catch {
            throw isInteractive
                ? Attachment.failure(of: error, task: task) : error.ending(errorCode: 1)
        }
    }

    /// How an attached run ends when the task's output cannot be written.
    static func failure(of write: WriteFailure, task: String) -> ClientFailure {
        guard !Output.isHungUp(write.descriptor) else {
            return ClientFailure(
                "the terminal was closed; the task continues; see: client logs \(task)",
                code: WriteFailure.closedPipeExitCode)
        }
        // `SignalForwarder.heedTerminal` ends the task before this is shown.
        return write.ending(
            errorCode: 125,
            advice: "stopping the task if it is still running; see its output with: client "
                + "logs \(task)")
    }

    /// The exit code of a task whose time was up, as `timeout` of coreutils has it.
    private static let timeoutCode: Int32 = 124

    /// What has become of a task that is not complete; `nil` when that needs no words.
    static func words(on task: TaskView) -> String? {
        if task.outOfMemory {
            // The node gives details when it was the shared memory that ran out.
            if case .outOfMemory = task.cause { return "ran \(task.reason)" }
            return "ran out of memory; request more with --memory"
        }
        let isPassive = ["canceled", "lost"].contains(task.state)
        let end = isPassive ? "was \(task.state)" : task.state
        guard !task.reason.isEmpty, task.state != "complete" else { return isPassive ? end : nil }
        return "\(end): \(task.reason)"
    }

    /// The exit code that stands for a task's end; what can't be seen from it is said, with the
    /// task's name when there are several.
    static func code(of task: TaskView, name: String? = nil) -> Int32 {
        let subject = name.map { "task \($0)" } ?? "the task"
        if let array = task.array, task.state != "complete" {
            let subject = name.map { "array \($0)" } ?? "the array"
            for line in ArrayText.summary(of: task, array, subject: subject) {
                Output.error("client: \(line)")
            }
        } else if let words = words(on: task) {
            Output.error("client: \(subject) \(words)")
        }
        let hint = ShellHint.text(
            for: task.command, exitCode: task.exitCode, reason: task.reason,
            invocation: "client run")
        if let hint { Output.error(hint) }
        switch task.state {
        case "complete": return 0
        case "failed":
            // A program may end well when it is asked to because its time is up.
            if let code = task.exitCode, code != 0 { return code }
            if case .timedOut = task.cause { return timeoutCode }
            return 1
        case "canceled": return task.exitCode.map { $0 == 0 ? 143 : $0 } ?? 143
        // A program that ended well when its node stopped it has not done its work.
        default: return task.exitCode.map { $0 == 0 ? 125 : $0 } ?? 125
        }
    }
}
