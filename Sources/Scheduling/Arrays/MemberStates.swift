package import Model
package import Table

/// A snapshot of the states of an array's members, for counting off the node's thread.
package struct MemberStates: Sendable {
    let progress: ArrayProgress
    /// The state of the members whose chunks have not begun.
    let rest: TaskState

    /// The members' indices, by position.
    package var indices: MemberIndices { progress.spec.indices }

    /// Splits a range of member positions into cells, and counts each cell's members by state.
    ///
    /// The cost grows with the number of cells and failed chunks, not of members.
    package func counts(in positions: Range<Int>, cellSize: Int) -> [TaskState: [Int]] {
        let empty = [Int](repeating: 0, count: (positions.count + cellSize - 1) / cellSize)
        var counts: [TaskState: [Int]] = [:]
        progress.forEachRun(rest: rest) { run, state in
            var left = run.clamped(to: positions)
            while !left.isEmpty {
                let cell = (left.lowerBound - positions.lowerBound) / cellSize
                let end = min(positions.lowerBound + (cell + 1) * cellSize, left.upperBound)
                counts[state, default: empty][cell] += end - left.lowerBound
                left = end..<left.upperBound
            }
        }
        return counts
    }
}
