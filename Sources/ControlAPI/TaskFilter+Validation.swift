import Model

extension TaskFilter {
    /// Whether a task can have this name: letters, digits, `_`, `.` and `-`, the first a letter or digit.
    package static func isName(_ text: String) -> Bool {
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
