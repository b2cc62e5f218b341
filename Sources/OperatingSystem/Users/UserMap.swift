/// A user namespace's UID or GID mappings, as in `/proc/PID/uid_map`.
package struct UserMap: Hashable, Sendable {
    /// A range of IDs in the namespace, mapped to an equally long range outside it.
    struct Range: Hashable, Sendable {
        var inside: UInt64
        var outside: UInt64
        var count: UInt64
    }

    /// The ranges, in the map's order.
    let ranges: [Range]

    init(_ ranges: [Range]) { self.ranges = ranges }

    /// Parses the kernel's map format; skips lines that do not have three numbers.
    init(text: String) {
        ranges = text.split(separator: "\n").compactMap { line in
            let numbers = line.split(separator: " ").compactMap { UInt64($0) }
            guard numbers.count == 3 else { return nil }
            return Range(inside: numbers[0], outside: numbers[1], count: numbers[2])
        }
    }

    /// Whether an ID inside the namespace is mapped.
    package func contains(_ id: UInt32) -> Bool {
        ranges.contains { UInt64(id) >= $0.inside && UInt64(id) - $0.inside < $0.count }
    }

    /// How many IDs are mapped.
    package var count: UInt64 { ranges.reduce(0) { $0 &+ $1.count } }

    /// The ranges as space-separated numbers, for the kernel and the map-writing tools.
    package var words: String {
        ranges.map { "\($0.inside) \($0.outside) \($0.count)" }.joined(separator: " ")
    }

    // MARK: Subordinate IDs

    /// The most ranges of one user that are read from `/etc/subuid`; more are ignored.
    static let subordinatesMax = 16
    /// The exclusive upper bound of usable IDs; the kernel's `(uid_t) -1` is above it.
    private static let numberEnd: UInt64 = 1 << 31

    /// Maps the user to root, followed by their subordinate IDs from a list such as `/etc/subuid`.
    ///
    /// - Parameters:
    ///   - id: The user or group ID outside the namespace.
    ///   - list: Lines of `USER:FIRST:COUNT`.
    ///   - owners: The name and number by which the list may identify the user.
    package init(root id: UInt32, list: String, owners: Set<String>) {
        var ranges = [Range(inside: 0, outside: UInt64(id), count: 1)]
        for line in list.split(separator: "\n") where ranges.count <= UserMap.subordinatesMax {
            let words = line.split(separator: ":", omittingEmptySubsequences: false)
            guard words.count == 3, owners.contains(String(words[0])),
                let first = UInt64(words[1]), let count = UInt64(words[2]), count > 0,
                first < UserMap.numberEnd, count <= UserMap.numberEnd - first,
                let last = ranges.last, last.inside + last.count + count <= UserMap.numberEnd
            else { continue }
            ranges.append(
                Range(inside: last.inside + last.count, outside: first, count: count))
        }
        self.ranges = ranges
    }
}
