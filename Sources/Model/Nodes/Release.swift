/// A release such as 0.9, which stands for all of its versions.
///
/// A node works with the nodes of the release before its own, and refuses older ones
/// (`Docs/Internals/Decisions/0140`).
package struct Release: Hashable, Comparable, Sendable, CustomStringConvertible {
    private let major: Int
    private var minor: Int

    /// Reads the release of a version such as `0.9.1`; `nil` for any other text.
    package init?(version: String) {
        let numbers = version.split(separator: ".").prefix(2).compactMap { UInt16($0) }
        guard numbers.count == 2 else { return nil }
        (major, minor) = (Int(numbers[0]), Int(numbers[1]))
    }

    /// The release before this one.
    package var previous: Release {
        var previous = self
        previous.minor -= 1
        return previous
    }

    /// The release's first version, such as `0.9.0`.
    package var description: String { "\(major).\(minor).0" }

    package static func < (left: Release, right: Release) -> Bool {
        (left.major, left.minor) < (right.major, right.minor)
    }
}
