import CRDT
import Model

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

extension TaskTable {
    /// Whether this node has the outputs of every chunk that the array's summary lists as complete,
    /// failed or lost.
    ///
    /// The summary and the result pages are separate records, so they may arrive in any order. A
    /// page that was already collected counts as present.
    func hasResults(of array: TaskID) -> Bool {
        guard let runs = tasks[array]?.summary.runs else { return false }
        let (size, names) = (ResultPage.chunkCount, PartNames(array: array))
        for run in runs where run.end != .stopped {
            for number in run.chunks.lowerBound / size...run.chunks.upperBound / size {
                let page = resultPage(number, of: array) ?? ResultPage()
                if page.count == size || isCollected(names.birth(ofPage: number)) { continue }
                let chunks = run.chunks.clamped(to: number * size...(number + 1) * size - 1)
                let isKnown = chunks.allSatisfy {
                    page.contains($0 % size) || parts.isClosed(ChunkID(array: array, number: $0))
                }
                guard isKnown else { return false }
            }
        }
        return true
    }
}

extension TaskTable {
    /// The tasks and arrays that depend on `parent` and are not yet closed, in ascending order.
    func openDependents(of parent: TaskID) -> [TaskID] {
        dependents.tasks(dependingOn: parent)
    }
}

extension ArraySummary {
    /// The ranges of chunks that ended as `end`, in rising order.
    func chunks(_ end: ChunkEnd) -> [ClosedRange<Int>] {
        runs.filter { $0.end == end }.map(\.chunks)
    }
}

extension ArraySummary {
    /// Creates an array's summary from how each chunk ended; the chunks may be given in any order.
    init(_ ends: [(number: Int, end: ChunkEnd)]) {
        self.init()
        for (number, end) in ends.sorted(by: { $0.number < $1.number }) { insert(number, end) }
    }
}
