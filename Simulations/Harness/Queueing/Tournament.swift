/// A tournament tree, which keeps track of the minimum as values change.
///
/// The lower index wins a tie.
struct Tournament<Value: Comparable & Sendable>: Sendable {
    private var values: [Value]
    /// `winners[1]` is the root; the children of node p are 2p and 2p + 1.
    private var winners: [Int]

    /// Builds the tree; `values` must not be empty.
    init(_ values: [Value]) {
        precondition(!values.isEmpty, "a tournament needs at least one value")
        self.values = values
        winners = Array(repeating: 0, count: values.count) + Array(values.indices)
        for place in stride(from: values.count - 1, to: 0, by: -1) { play(place) }
    }

    /// The index of the minimum.
    var first: Int { values.count == 1 ? 0 : winners[1] }

    var indices: Range<Int> { values.indices }

    subscript(index: Int) -> Value {
        get { values[index] }
        set {
            values[index] = newValue
            var place = (values.count + index) / 2
            while place > 0 {
                play(place)
                place /= 2
            }
        }
    }

    private mutating func play(_ place: Int) {
        let (left, right) = (winners[2 * place], winners[2 * place + 1])
        let isLeft = values[left] == values[right] ? left < right : values[left] < values[right]
        winners[place] = isLeft ? left : right
    }
}
