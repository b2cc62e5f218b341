/// Which tasks somebody means, by what people call them.
package struct TaskFilter: Hashable, Sendable {
    /// Any of these names; with none, any task.
    package var names: [String]
    /// All of these labels: `KEY=VALUE`, or `KEY` whatever its value.
    package var labels: [String]

    /// The longest name of a task, in bytes.
    package static let nameSizeBytesMax = 63
    /// How many labels a task has at most.
    package static let labelCountMax = 64
    /// The longest label, in bytes.
    package static let labelSizeBytesMax = 255

    /// Makes a choice.
    package init(names: [String] = [], labels: [String] = []) {
        self.names = names
        self.labels = labels
    }

    /// Whether a task that is called so is meant.
    package func contains(name: String?, labels: [String]) -> Bool {
        guard names.isEmpty || name.map({ names.contains($0) }) ?? false else { return false }
        return self.labels.allSatisfy { wanted in
            wanted.keyAndValue != nil
                ? labels.contains(wanted) : labels.contains { $0.keyAndValue?.key == wanted }
        }
    }

    /// Whether a task can have this name: letters, digits, `_`, `.` and `-`, the first a letter or digit.
    static func isName(_ text: String) -> Bool {
        func isPlain(_ byte: UInt8) -> Bool {
            (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
                || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 32)
        }
        return text.utf8.count <= nameSizeBytesMax && (text.utf8.first.map(isPlain) ?? false)
            && text.utf8.allSatisfy { isPlain($0) || [0x5F, 0x2E, 0x2D].contains($0) }
    }

    /// Whether a task can have this label.
    static func isLabel(_ text: String) -> Bool {
        text.utf8.count <= labelSizeBytesMax && text.isAssignment
            && !text.unicodeScalars.contains { $0.value < 0x20 || $0.value == 0x7F }
    }
}
