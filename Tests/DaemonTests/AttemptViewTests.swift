import StateLiterals
import ControlAPI
import Model
import Table
import Testing

@testable import Daemon
@testable import Reports

@Suite struct AttemptViewTests {
    @Test func `a task on one node shows a claim that it gave back as requeued`() {
        let (id, time) = (Wide128(high: 1, low: 2), WallTime(milliseconds: 0))
        var task = TaskStatus(
            id: TaskID(id), state: .queued, spec: TaskSpec(command: ["a"]), attempt: 2,
            isCancelRequested: false, isUnconfirmed: false, submitted: time, reason: "")
        // Four claims: released before starting, lost while running, released again, and lost with
        // its node before starting.
        let claims: [(Int, WallTime?)] = [(0, nil), (1, time), (1, nil), (2, nil)]
        task.attempts = claims.map { number, started in
            AttemptStatus(
                number: number, token: FencingToken(generation: 1, index: 1), node: .none,
                phase: .lost, started: started, reason: "")
        }
        let view = TaskView(task)
        #expect(view.attempts.map(\.shownState) == ["requeued", "lost", "requeued", "lost"])
        #expect(view.attempts.allSatisfy { $0.state == "lost" } && view.ranks == nil)
    }
}
