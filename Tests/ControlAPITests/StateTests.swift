import ControlAPI
import Foundation
import Testing

@Suite struct StateTests {
    private func decoded(_ task: TaskView) throws -> TaskView {
        try JSONDecoder().decode(TaskView.self, from: JSONEncoder().encode(task))
    }

    @Test func `a later release's state is kept as text, and ends no task`() throws {
        let json = Data(#"["complete","hibernating"]"#.utf8)
        let states = try JSONDecoder().decode([RunState].self, from: json)
        #expect(states == [.complete, .unknown("hibernating")])
        #expect(try JSONEncoder().encode(states) == json)
        #expect("\(states[1])" == "hibernating")
        #expect(
            try !decoded(TaskView(id: "a", state: states[1], command: [], submitted: "")).isTerminal
        )
    }

    @Test(arguments: [
        ("used up its run time of 5.0 s", TaskCause.timedOut),
        ("out of memory: it used most", .nodeOutOfMemory),
        ("canceled while it waited: by root", .memberCanceled),
        ("x: command not found", .programMissing),
        ("the task's input was closed when the daemon on its node restarted", .inputClosed),
    ])
    func `a node finds a cause in a stored reason, and a client only in the causes`(
        reason: String, cause: TaskCause
    ) throws {
        #expect(TaskCause.all(in: reason, exitCode: 127) == [cause])
        var task = TaskView(id: "a", state: .failed, command: [], submitted: "")
        (task.reason, task.exitCode) = (reason, 127)
        #expect(try !decoded(task).has(cause))
        (task.reason, task.causes) = ("other words", [.unknown("new"), cause])
        #expect(try decoded(task).has(cause))
    }
}
