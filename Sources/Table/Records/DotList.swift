import CRDT

/// A short list of dots in arrival order; four dots of up to two origins are stored inline.
///
/// That usually fits an unfinished task: one node submits it and another runs it. Most deltas have
/// one dot.
struct DotList: Sendable {
    private var origins = InlineArray<2, UInt64>(repeating: 0)
    private var sequences = InlineArray<4, UInt64>(repeating: 0)
    /// The first dot that does not fit inline, and all later dots.
    private var others: [Dot] = []
    private var length: UInt8 = 0
    private var inlineCount: UInt8 = 0
    /// A bit mask of the inline dots that use the second of the two stored boot IDs.
    private var seconds: UInt8 = 0

    /// The most dots in a list.
    static let countMax = 255

    var count: Int { Int(length) }

    init() {}

    init(_ dots: some Sequence<Dot>) {
        for dot in dots { append(dot) }
    }

    var isEmpty: Bool { count == 0 }
    var indices: Range<Int> { 0..<count }

    subscript(position: Int) -> Dot {
        precondition(0 <= position && position < count, "there is no such dot")
        guard position < inlineCount else { return others[position - Int(inlineCount)] }
        return Dot(origin: origins[Int(seconds >> position & 1)], sequence: sequences[position])
    }

    func contains(_ dot: Dot) -> Bool {
        for position in 0..<Int(inlineCount)
        where sequences[position] == dot.sequence
            && origins[Int(seconds >> position & 1)] == dot.origin
        {
            return true
        }
        return length > inlineCount && others.contains(dot)
    }

    /// Whether every dot of this list is in `other`.
    func isSubset(of other: DotList) -> Bool {
        for position in indices where !other.contains(self[position]) { return false }
        return true
    }

    /// Adds a dot; the list must have fewer than `countMax`.
    mutating func append(_ dot: Dot) {
        precondition(count < DotList.countMax, "a list has a bounded number of dots")
        if !appendInline(dot) { others.append(dot) }
        length += 1
    }

    private mutating func appendInline(_ dot: Dot) -> Bool {
        guard inlineCount == length, inlineCount < sequences.count else { return false }
        if length == 0 { origins[0] = dot.origin }
        if dot.origin != origins[0] {
            if seconds == 0 { origins[1] = dot.origin }
            guard dot.origin == origins[1] else { return false }
            seconds |= 1 << inlineCount
        }
        sequences[Int(inlineCount)] = dot.sequence
        inlineCount += 1
        return true
    }

    mutating func removeFirst(_ removed: Int) {
        guard removed > 0 else { return }
        self = DotList(dropFirst(removed))
    }
}

extension DotList: Hashable {
    static func == (left: DotList, right: DotList) -> Bool { left.elementsEqual(right) }

    func hash(into hasher: inout Hasher) {
        hasher.combine(length)
        for dot in self { hasher.combine(dot) }
    }
}

extension DotList: Sequence {
    struct Iterator: IteratorProtocol {
        let list: DotList
        var position = 0

        mutating func next() -> Dot? {
            guard position < list.count else { return nil }
            defer { position += 1 }
            return list[position]
        }
    }

    func makeIterator() -> Iterator { Iterator(list: self) }

    var underestimatedCount: Int { count }
}

extension DotList: ExpressibleByArrayLiteral {
    init(arrayLiteral dots: Dot...) {
        self.init(dots)
    }
}
