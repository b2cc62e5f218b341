/// The reply to `GET /v1/tasks/{id}/members`: state counts for equal groups (cells) of members.
package struct MemberMapView: Codable, Hashable, Sendable {
    /// How many members the array has.
    package let members: Int
    /// The position in the array of the first member covered, from 0.
    package let from: Int
    /// The position after the last member covered.
    package let to: Int
    /// How many array members each cell (group) covers; the last cell may cover fewer.
    package let cellSize: Int
    /// The lowest index in each cell (group) of array members.
    package let first: [UInt32]
    /// The highest index in each cell (group) of array members.
    package let last: [UInt32]
    /// For each state that occurs, the count of array members in that state, per cell (group).
    package let counts: [String: [Int]]

    enum CodingKeys: String, CodingKey {
        case members, from, to, first, last, counts
        case cellSize = "cell_size"
    }

    /// Makes a view.
    package init(
        members: Int, positions: Range<Int>, cellSize: Int, first: [UInt32], last: [UInt32],
        counts: [String: [Int]]
    ) {
        (self.members, self.cellSize) = (members, cellSize)
        (from, to) = (positions.lowerBound, positions.upperBound)
        (self.first, self.last, self.counts) = (first, last, counts)
    }
}
