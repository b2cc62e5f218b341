import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// The list of all tasks, which a node returns in bounded pages.
@Suite struct TaskListTests {
    /// Fetches all pages of the task list, but at most ten, in case paging never ends.
    private func parts(of node: Node, in states: Set<TaskState>) -> [[TaskID]] {
        var parts: [[TaskID]] = []
        var next: TaskID?
        repeat {
            let part = node.tasks(from: next, in: states)
            parts.append(part.found.map(\.id))
            next = part.next
        } while next != nil && parts.count < 10
        return parts
    }

    @Test(arguments: [
        (0, 1), (1, 1), (Node.listedMax, 1), (Node.listedMax + 1, 2), (2 * Node.listedMax + 1, 3),
    ])
    func `each task is listed once, in order, in parts up to their bound`(
        count: Int, partCount: Int
    ) throws {
        var rig = try NodeRig { $0.takesTasks = false }
        let ids = (0..<count).map {
            TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | UInt64($0)))
        }
        for id in ids.reversed() {
            _ = rig.ask(.submit(TaskSpec(command: ["a"]), id: id, ack: .copies(1)))
        }
        let all = parts(of: rig.node, in: Set(TaskState.allCases))
        #expect(all.flatMap { $0 } == ids)
        #expect(all.count == partCount)
        #expect(all.allSatisfy { $0.count <= Node.listedMax })
        #expect(rig.node.taskCounts == (count == 0 ? [:] : [.queued: count]))
        // Filtered-out tasks count toward the page size, so each scan is bounded.
        let none = parts(of: rig.node, in: [.running])
        #expect(none.count == partCount && none.allSatisfy(\.isEmpty))
    }
}
