/// A number that matches a reply to its request; `Answer` only distinguishes the types.
public struct Serial<Answer>: Hashable, Comparable, Sendable {
    /// The number.
    public var value: UInt64

    /// Wraps a number.
    @inlinable public init(_ value: UInt64) { self.value = value }

    /// Orders by number.
    @inlinable public static func < (left: Self, right: Self) -> Bool { left.value < right.value }
}
