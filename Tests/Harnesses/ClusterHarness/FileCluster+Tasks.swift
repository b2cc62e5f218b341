import CRDT
import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Helpers for numbered tasks, their dependencies, and delayed task table messages.
extension FileCluster {
    /// A spec without files; if `node` is given, only that node can run it.
    static func plain(after dependencies: [Dependency] = [], on node: Int? = nil) -> TaskSpec {
        var spec = spec(on: node)
        spec.files = nil
        spec.dependencies = dependencies
        return spec
    }

    static func array(_ count: UInt32, on node: Int) -> TaskSpec {
        var spec = spec(on: node)
        spec.array = ArraySpec(indices: MemberIndices(1...count))
        return spec
    }

    @discardableResult
    func submit(_ number: UInt64, _ spec: TaskSpec, at index: Int = 0) -> NodeReply? {
        reply(index, .submit(spec, id: FileCluster.task(number), ack: .copies(1)))
    }

    /// Puts many tasks into a node's table at once.
    func insert(_ numbers: ClosedRange<UInt64>, at index: Int, _ spec: (UInt64) -> TaskSpec) {
        drive(index) { node, emit in
            for number in numbers {
                let event = TableEvent.submit(
                    spec(number), id: FileCluster.task(number), wall: WallTime(milliseconds: 0),
                    wantedCopies: 1)
                node.act(at: now, emit: emit) { $0.table(event) }
            }
        }
    }

    func state(_ number: UInt64, at index: Int = 0) -> TaskState? {
        (try? node(index) { $0.table.record(FileCluster.task(number))?.state }) ?? nil
    }

    func hasStarted(_ number: UInt64) -> Bool {
        starts.contains { $0.id.task == FileCluster.task(number) }
    }

    /// The spec from which a node was asked to create a container.
    func createdSpec(of task: TaskID) -> TaskSpec? {
        for case (let id, .create(let spec, _)) in machines.flatMap(\.commands)
        where id.task == task {
            return spec
        }
        return nil
    }

    /// Waits until a task runs, and lets its program exit.
    func finish(_ task: TaskID, code: Int32 = 0, _ outputs: AttemptOutputs = AttemptOutputs())
        throws
    {
        run(for: .seconds(10)) { starts.contains { $0.id.task == task } }
        let (node, id) = try #require(starts.last { $0.id.task == task })
        tell(node, .container(id, .exited(ExitStatus(code: code))))
        store(outputs, of: id, on: node)
    }

    /// Drops all task table messages to a node; `nil` stops dropping.
    func withholdTable(from node: Int?) {
        loses = { _, receiver, packet in receiver == node && packet.hasPrefix("table") }
    }

    /// Delivers only the set of collected tasks from `source` to node `index`.
    func tellCollected(of source: Int, to index: Int) throws {
        try tellCollected(node(source) { $0.table.collected }, from: source, to: index)
    }

    func tellCollected(_ births: DotSet, from source: Int, to index: Int) throws {
        let message = TableMessage.collected(DotPage(set: births), wantsReply: false).encoded
        let sender = try node(source) { $0.id }
        drive(index) { node, emit in
            node.act(at: now, emit: emit) { $0.table(.received(message, from: sender)) }
        }
    }
}
