/// Stops the process if a rule of our own code is broken.
///
/// Unlike `precondition`, it prints its message in optimised builds too. The rule must hold whatever a
/// peer sends and whatever the disk holds.
@inlinable @inline(__always)
public func invariant(
    _ holds: Bool, _ message: @autoclosure () -> String, file: StaticString = #fileID,
    line: UInt = #line
) {
    if !holds { fatalError("broken invariant: \(message())", file: file, line: line) }
}
