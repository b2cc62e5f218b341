/// An immutable value on the heap, shared by reference.
///
/// Lets a record, its deltas and their copies share large values such as a task's spec.
final class Box<Content: Hashable & Sendable>: Hashable, Sendable {
    let content: Content

    init(_ content: Content) {
        self.content = content
    }

    static func == (left: Box, right: Box) -> Bool {
        left === right || left.content == right.content
    }

    func hash(into hasher: inout Hasher) {
        hasher.combine(content)
    }
}
