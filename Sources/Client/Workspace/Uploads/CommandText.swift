import Console
import ControlAPI
import Foundation
import Glibc

/// The words of a command, and the text of the local scripts that it names.
package struct CommandText {
    let words: [String]
    let scripts: [String]

    private static let scriptCountMax = 16
    private static let scriptSizeBytesMax = 64 << 10

    /// Reads the scripts, which blocks the thread.
    package init(_ command: [String]) {
        words = command.flatMap(Self.words)
        scripts = words.distinct.filter { LocalPath($0).type == S_IFREG }
            .prefix(Self.scriptCountMax).compactMap {
                LocalPath($0).content(sizeBytesMax: Self.scriptSizeBytesMax)
            }
            .filter { !$0.contains(0) }.map { String(decoding: $0, as: UTF8.self) }
    }

    static func words(of text: String) -> [String] {
        text.split { $0.isWhitespace || ";&|()<>=,`'\"".contains($0) }.map(String.init)
    }
}
