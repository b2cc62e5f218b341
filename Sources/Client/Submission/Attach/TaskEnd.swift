import Console
package import ControlAPI
import Workspace

/// Tells the user how a task has ended, and finds the exit code for that.
package enum TaskEnd {
    /// The exit code of a timed-out task, as with coreutils' `timeout`.
    private static let timeoutCode: Int32 = 124

    /// Describes how an unsuccessful task ended; `nil` if there is nothing to explain.
    static func words(on task: TaskView) -> String? {
        if task.outOfMemory {
            // If the limit was not the task's own, `reason` has the details.
            if task.has(.nodeOutOfMemory) || task.has(.memoryCapped) { return "ran \(task.reason)" }
            return "ran out of memory; request more with --memory"
        }
        // The remarks have said why.
        if task.has(.wrongResult), !task.remarks.isEmpty {
            return "failed for that, although its program exited with 0"
        }
        let isPassive = [.canceled, .lost].contains(task.state)
        let end = isPassive ? "was \(task.state)" : task.state.name
        let cause = task.reasonParts.cause
        guard !cause.isEmpty, task.state != .complete else { return isPassive ? end : nil }
        return "\(end): \(cause)"
    }

    /// Prints how a task ended, and returns its exit code; `name` identifies it among several.
    static func code(of task: TaskView, name: String? = nil, advice: RetryAdvice = RetryAdvice())
        -> Int32
    {
        let subject = name.map { "task \($0)" } ?? "the task"
        if let array = task.array, task.state != .complete {
            let subject = name.map { "array \($0)" } ?? "the array"
            for line in ArrayText.summary(of: task, array, subject: subject) { Output.notice(line) }
            Output.notice(advice.memoryLine)
            Output.notice(advice.lineForEdits(to: task))
            Output.notice(
                "to run the members that are not complete again: \(advice.command(for: task))")
        } else if let words = words(on: task) {
            Output.notice("\(subject) \(words)")
        }
        if task.state == .failed, task.ranks == nil, let gpus = task.gpus, let node = task.node {
            Output.notice("\(subject) failed on node \(node), \(gpus.text)")
        }
        if task.array == nil { Output.notice(advice.line(for: task)) }
        if let text = task.unreportedText { Output.notice(text) }
        if task.has(.programMissing) { Output.notice(RunLine.shellHint(for: task)) }
        switch task.state {
        case .complete: return 0
        case .failed:
            // Ignore code 0, which a timed-out program may exit with.
            if let code = task.exitCode, code != 0 { return code }
            return task.has(.timedOut) ? timeoutCode : 1
        case .canceled: return task.exitCode.map { $0 == 0 ? 143 : $0 } ?? 143
        // Report exit code 0 as 125: the node stopped the program, so its work is unfinished.
        default: return task.exitCode.map { $0 == 0 ? 125 : $0 } ?? 125
        }
    }

    /// The task's exit code, with 125 in place of 0 if output is missing.
    static func code(of task: TaskView, lacksOutput: Bool, advice: RetryAdvice = RetryAdvice())
        -> Int32
    {
        let code = code(of: task, advice: advice)
        guard lacksOutput else { return code }
        Output.notice(
            "output may be missing; write important output to a file, and get it with: client run "
                + "--download FILE")
        return code == 0 ? 125 : code
    }

    /// Prints how a task ended, and returns the exit code that `client run` would.
    ///
    /// `name` is the task's ID for messages, if several tasks are awaited.
    package static func code(ofAwaited task: TaskView, name: String?, advice: RetryAdvice) -> Int32
    {
        FileNotices.show(task, of: name)
        let code = code(of: task, name: name, advice: advice)
        if task.ranks != nil, task.spec?.files != nil {
            let losses = task.storedParts.losses
            for loss in losses { Output.notice("\(name.map { "task \($0): " } ?? "")\(loss)") }
            return code == 0 && !losses.isEmpty ? 125 : code
        }
        guard let error = task.outputs?.error else { return code }
        let subject = name.map { "task \($0)" } ?? (task.array == nil ? "the task" : "the array")
        Output.notice("files of \(subject) were not stored: \(error)\(task.rescueText())")
        return code == 0 ? 125 : code
    }
}
