import Cluster
import ControlAPI
import Hummingbird
import Model

/// Lists the tasks that depend on a task, directly or through others.
///
/// The table indexes only open dependents, so the ended ones take a scan.
struct DependentController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let scanner: TableScanner

    /// The most dependents in one reply.
    static let countMax = 4_096
    /// How many specs are read in one turn of the node.
    private static let specsAtOnceMax = 1_024

    init(_ driver: NodeDriver, _ finder: TaskFinder, _ scanner: TableScanner) {
        (self.driver, self.finder, self.scanner) = (driver, finder, scanner)
    }

    func list(_ context: APIContext) async throws -> Response {
        let task = try await finder.resolve(MemberID(context.id)?.array ?? context.id)
        let ids = Self.descendants(of: task, in: try await children())
        guard ids.count <= Self.countMax else {
            throw Refusal(
                .conflict,
                "more than \(Self.countMax) tasks depend on task \(task); submit them as arrays")
        }
        var views: [TaskView] = []
        for start in stride(from: 0, to: ids.count, by: Node.listedMax) {
            let batch = ids[start...].prefix(Node.listedMax)
            views += try await driver.read { [caller = context.caller] node in
                batch.compactMap { node.task($0) }.map { status in
                    var view = TaskView(listed: status)
                    view.dependencies = node.dependencies(of: status, for: caller)
                    return view.shown(to: caller, of: status.spec)
                }
            }
        }
        return try .json(views)
    }

    /// Each parent's direct dependents, in order of submission.
    private func children() async throws -> [TaskID: [TaskID]] {
        let all = try await scanner.run(on: { $0.tableSnapshot }) {
            TaskSearch().matches(in: $0).map(\.id)
        }
        var children: [TaskID: [TaskID]] = [:]
        for start in stride(from: 0, to: all.count, by: Self.specsAtOnceMax) {
            let batch = all[start...].prefix(Self.specsAtOnceMax)
            let lists = try await driver.read { node in
                batch.map { node.spec(of: $0)?.dependencies ?? [] }
            }
            for (id, dependencies) in zip(batch, lists) {
                for parent in Set(dependencies.map(\.parent)) {
                    children[parent, default: []].append(id)
                }
            }
        }
        return children
    }

    /// The descendants of `task`, each after its parents; IDs give no such order if a clock was wrong.
    private static func descendants(of task: TaskID, in children: [TaskID: [TaskID]]) -> [TaskID] {
        var (parentCounts, due) = ([TaskID: Int](), [task])
        while let parent = due.popLast() {
            for child in children[parent] ?? [] where child != task {
                if parentCounts[child] == nil { due.append(child) }
                parentCounts[child, default: 0] += 1
            }
        }
        var (ordered, position) = ([task], 0)
        while position < ordered.count {
            for child in children[ordered[position]] ?? [] {
                parentCounts[child]? -= 1
                if parentCounts[child] == 0 { ordered.append(child) }
            }
            position += 1
        }
        return Array(ordered.dropFirst())
    }
}
