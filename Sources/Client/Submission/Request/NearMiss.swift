/// Finds the word that a mistyped one was meant to be.
package enum NearMiss {
    /// The length of the longest word that is checked for typos.
    private static let lengthMax = 64

    /// The candidate within two edits of `word`, or else the shortest that starts with `word`.
    package static func of(_ word: String, among candidates: [String]) -> String? {
        let typed = Array(word.lowercased().utf8)
        guard (2...lengthMax).contains(typed.count) else { return nil }
        let slipsMax = typed.count < 3 ? 0 : typed.count < 7 ? 1 : 2
        let nearest = candidates.map { (distance(typed, Array($0.utf8)), $0) }.min { $0 < $1 }
        if let nearest, nearest.0 <= slipsMax { return nearest.1 }
        return candidates.filter { $0.utf8.starts(with: typed) }.min { $0.count < $1.count }
    }

    /// The edit distance; swapping two adjacent letters counts as one edit.
    private static func distance(_ left: [UInt8], _ right: [UInt8]) -> Int {
        var rows = [Array(0...right.count)]
        for (row, letter) in left.enumerated() {
            var costs = [row + 1]
            for (column, other) in right.enumerated() {
                let replaced = rows[row][column] + (letter == other ? 0 : 1)
                var cost = min(replaced, rows[row][column + 1] + 1, costs[column] + 1)
                if row > 0, column > 0, letter == right[column - 1], left[row - 1] == other {
                    cost = min(cost, rows[row - 1][column - 1] + 1)
                }
                costs.append(cost)
            }
            rows.append(costs)
        }
        return rows[left.count][right.count]
    }
}
