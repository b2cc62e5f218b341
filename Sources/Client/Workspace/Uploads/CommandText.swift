import Console
import ControlAPI
import Foundation
import Glibc

/// The words of a command, and the text of the local scripts that it names.
package struct CommandText {
    let words: [String]
    let scripts: [String]
    private let command: [String]

    private static let scriptCountMax = 16
    private static let scriptSizeBytesMax = 64 << 10
    /// How a shell, Python and R append to a file; `>>>` is Python's prompt, and `>> 2` a shift.
    private static let appendPattern =
        #"(?<!>)>> ?["'$./~A-Za-z]|(open\(.*, ?|\.open\(|mode ?= ?)["']a[bt+]*["']|append ?= ?T"#

    /// Reads the scripts, which blocks the thread.
    package init(_ command: [String]) {
        (self.command, words) = (command, command.flatMap(Self.words))
        scripts = words.distinct.filter { LocalPath($0).type == S_IFREG }
            .prefix(Self.scriptCountMax).compactMap {
                LocalPath($0).content(sizeBytesMax: Self.scriptSizeBytesMax)
            }
            .filter { !$0.contains(0) }.map { String(decoding: $0, as: UTF8.self) }
    }

    /// Whether the command or one of its scripts seems to append to a file.
    package var appends: Bool {
        command.contains { $0.contains(">>") }
            || (command + scripts).contains {
                $0.range(of: Self.appendPattern, options: .regularExpression) != nil
            }
    }

    static func words(of text: String) -> [String] {
        text.split { $0.isWhitespace || ";&|()<>=,`'\"".contains($0) }.map(String.init)
    }
}
