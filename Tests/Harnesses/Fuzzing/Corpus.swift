package import Foundation
import Model

/// The encodings stored in the repository: one file per decoder, one line per encoding.
///
/// `Scripts/fuzz --corpus` regenerates the files from real encodings. Inputs that the fuzzer found
/// are listed below a file's "found" line, and are kept.
package struct Corpus: Sendable {
    /// The folder of the fuzzing corpus's files.
    package var folder: URL

    /// The size in bytes of the largest encoding that the fuzzing corpus keeps.
    package static let sizeBytesMax = 3_072
    /// How many encodings are kept for each decoder, not counting inputs that the fuzzer found.
    package static let countMax = 24
    private static let foundLine = "# found"

    /// The repository's corpus.
    ///
    /// The path resolves symlinks, because `Fuzzing/` reaches this source file through one.
    package static let kept = Corpus(
        folder: URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
            .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
            .appendingPathComponent("FuzzTests/Corpus"))

    /// Opens the corpus in `folder`.
    package init(folder: URL) {
        self.folder = folder
    }

    /// All stored encodings for a decoder; throws if a line is not valid hex.
    package func encodings(for decoder: ByteDecoder) throws -> [[UInt8]] {
        try lines(of: decoder).filter { !$0.hasPrefix("#") }.map { line in
            guard let bytes = Hex.bytes(line) else {
                throw CocoaError(.fileReadCorruptFile)
            }
            return bytes
        }
    }

    /// Replaces a decoder's encodings, sorted smallest first, and keeps the inputs that the fuzzer
    /// found.
    package func write(_ encodings: [[UInt8]], for decoder: ByteDecoder) throws {
        let known = (try? lines(of: decoder)) ?? []
        let found = known.firstIndex(of: Corpus.foundLine).map { known[$0...] } ?? []
        let kept = encodings.filter { $0.count <= Corpus.sizeBytesMax && !$0.isEmpty }
            .sorted { ($0.count, Hex.text($0)) < ($1.count, Hex.text($1)) }
        let real = Corpus.spread(kept.filter(decoder.accepts), Corpus.countMax * 2 / 3)
        let wrong = kept.filter { !decoder.accepts($0) }
        let chosen = real + Corpus.spread(wrong, Corpus.countMax - real.count)
        let text = (chosen.map(Hex.text) + found).map { $0 + "\n" }.joined()
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        try Data(text.utf8).write(to: file(of: decoder))
    }

    /// Picks up to `countMax` items at even intervals across the list.
    ///
    /// Taking the first items would give only the smallest encodings, which are nearly empty.
    private static func spread(_ list: [[UInt8]], _ countMax: Int) -> [[UInt8]] {
        let count = min(list.count, countMax)
        return (0..<count).map { list[$0 * list.count / count] }
    }

    private func file(of decoder: ByteDecoder) -> URL {
        folder.appendingPathComponent(decoder.fileName + ".hex")
    }

    private func lines(of decoder: ByteDecoder) throws -> [String] {
        try String(contentsOf: file(of: decoder), encoding: .utf8)
            .split(separator: "\n").map(String.init)
    }
}
