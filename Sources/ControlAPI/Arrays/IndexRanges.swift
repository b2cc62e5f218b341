package import Model

/// An array's indices as users write them: `1-1000:2,7`, optionally with Slurm's `%N`.
///
/// Ranges may come in any order, and may overlap.
package struct IndexRanges: Hashable, Sendable {
    /// Every `step`-th number from `first` up to `last`.
    private struct Stride {
        var first: UInt64
        var last: UInt64
        var step: UInt64
    }

    /// The indices; not empty, and within their bounds.
    package var indices: MemberIndices
    /// How many chunks may run at once: the number after `%`, as in `0-99%4`.
    package var parallelMax: Int?

    /// The most iterations for merging the index ranges; each range needs one iteration, unless
    /// ranges interleave.
    private static let mergeStepsMax = 1 << 22
    private static let forms = "use INDEX, FIRST-LAST or FIRST-LAST:STEP, separated by commas"

    /// Parses array indices such as `1-1000:2,7%4`.
    ///
    /// - Throws: `InvalidInput` with the range that is wrong and how to write it.
    package init(_ text: String) throws(InvalidInput) {
        let parts = Self.split(Array(text.utf8)[...], at: "%")
        if parts.count > 1 {
            guard parts.count == 2, let count = Self.number(parts[1]),
                ArraySpec.parallelLimits.contains(Int(clamping: count))
            else {
                throw InvalidInput(
                    "'%' must come last, followed by the most chunks that run at once: 1 to "
                        + "\(ArraySpec.parallelLimits.upperBound)")
            }
            parallelMax = Int(count)
        }
        var strides: [Stride] = []
        for range in Self.split(parts[0], at: ",") where !range.isEmpty {
            strides.append(try Self.stride(range))
        }
        guard !strides.isEmpty else {
            throw InvalidInput("the list of indices is empty; give a range such as 1-100")
        }
        indices = try Self.union(of: strides)
    }

    // MARK: Reading

    private static func stride(_ text: ArraySlice<UInt8>) throws(InvalidInput) -> Stride {
        func refusal(_ problem: String) -> InvalidInput {
            let shown = TerminalText.escaped(String(decoding: text.prefix(60), as: UTF8.self))
            return InvalidInput("'\(shown)' \(problem)")
        }
        let parts = split(text, at: ":")
        let ends = split(parts[0], at: "-")
        if ends.count > 1, ends.dropLast().contains(where: \.isEmpty),
            ends.last.flatMap(number) != nil
        {
            throw refusal("has a negative number; indices start at 0")
        }
        guard ends.count <= 2, parts.count <= ends.count, let first = number(ends[0]),
            let last = ends.last.flatMap(number), let step = parts.count > 1 ? number(parts[1]) : 1
        else { throw refusal("is not a range of whole numbers; \(forms)") }
        guard max(first, last, step) <= UInt32.max else {
            throw refusal("has a number that is too large; the limit is \(UInt32.max)")
        }
        guard first <= last else {
            throw refusal("ends before it starts; write \(last)-\(first)")
        }
        guard step > 0 else { throw refusal("has a step of 0; use a step of 1 or more") }
        return Stride(first: first, last: last, step: step)
    }

    /// The parts between separators, without the white space around them.
    private static func split(
        _ text: ArraySlice<UInt8>, at separator: Unicode.Scalar
    ) -> [ArraySlice<UInt8>] {
        func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || (0x09...0x0D).contains(byte) }
        return text.split(separator: UInt8(ascii: separator), omittingEmptySubsequences: false)
            .map { part in
                var part = part.drop(while: isSpace)
                while part.last.map(isSpace) == true { part.removeLast() }
                return part
            }
    }

    /// Parses decimal digits, clamping the result to `UInt64.max`.
    private static func number(_ digits: ArraySlice<UInt8>) -> UInt64? {
        guard !digits.isEmpty, digits.allSatisfy({ (0x30...0x39).contains($0) }) else { return nil }
        return UInt64(String(decoding: digits, as: UTF8.self)) ?? .max
    }

    // MARK: Merging

    /// Merges the ranges in ascending order; a range that overlaps no other needs only one
    /// iteration.
    private static func union(of strides: [Stride]) throws(InvalidInput) -> MemberIndices {
        var indices = MemberIndices()
        var open = strides.sorted { $0.first > $1.first }
        var next: UInt64 = 0
        var steps = 0
        while var range = open.popLast() {
            if range.first >= next {
                let other = range.step == 1 ? nil : open.last?.first
                let end = min(range.last, other ?? .max)
                indices.append(UInt32(range.first)...UInt32(end), step: UInt32(range.step))
                next = end - (end - range.first) % range.step + 1
                try checkBounds(of: indices)
            }
            range.first += (next - range.first + range.step - 1) / range.step * range.step
            guard range.first <= range.last else { continue }
            let place = open.lastIndex { $0.first >= range.first }.map { $0 + 1 } ?? 0
            steps += open.count - place + 1
            guard steps <= mergeStepsMax else {
                throw InvalidInput(
                    "ranges with steps overlap in too many indices; write ranges that do not overlap"
                )
            }
            open.insert(range, at: place)
        }
        return indices
    }

    private static func checkBounds(of indices: MemberIndices) throws(InvalidInput) {
        guard !indices.isWithinBounds else { return }
        throw InvalidInput(
            indices.count > MemberIndices.countMax
                ? "an array may have at most \(MemberIndices.countMax) members; split it into "
                    + "several arrays"
                : "the indices form more than \(MemberIndices.runsMax) separate ranges; pass them "
                    + "as entries, or split them into several arrays")
    }
}
