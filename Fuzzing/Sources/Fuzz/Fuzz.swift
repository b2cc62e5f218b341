import Foundation
import Fuzzing
import LibFuzzer
import Model

/// `fuzz`: runs the decoders of `DecoderTable` under libFuzzer.
///
/// `fuzz list` names them. `fuzz run NAME ARGUMENTS…` passes the arguments to libFuzzer. `fuzz
/// unpack FOLDER` writes the checked-in corpus as one folder per decoder; `fuzz pack FOLDER` does
/// the reverse.
@main
struct Fuzz {
    static func main() throws {
        let arguments = CommandLine.arguments
        switch (arguments.dropFirst().first, arguments.dropFirst(2).first) {
        case ("list", nil): for decoder in DecoderTable.all { print(decoder.fileName) }
        case ("run", let name?): run(name, Array(arguments.dropFirst(3)))
        case ("unpack", let folder?): try unpack(into: URL(fileURLWithPath: folder))
        case ("pack", let folder?): try pack(URL(fileURLWithPath: folder))
        default: fail("usage: fuzz list | run NAME … | unpack FOLDER | pack FOLDER")
        }
    }

    static func fail(_ text: String) -> Never {
        FileHandle.standardError.write(Data("fuzz: \(text)\n".utf8))
        exit(2)
    }

    // MARK: Running

    /// The decoder under test; set before libFuzzer starts.
    nonisolated(unsafe) private static var decoder = DecoderTable.all[0]

    private static func run(_ name: String, _ options: [String]) {
        guard let chosen = DecoderTable.all.first(where: { $0.fileName == name }) else {
            fail("there is no decoder \(name); fuzz list names them")
        }
        decoder = chosen
        var count = CInt(options.count + 1)
        var words: [UnsafeMutablePointer<CChar>?] = (["fuzz"] + options).map { strdup($0) } + [nil]
        let status = words.withUnsafeMutableBufferPointer { words in
            var base = words.baseAddress
            return LLVMFuzzerRunDriver(&count, &base) { bytes, count in
                let input = Array(UnsafeBufferPointer(start: bytes, count: count))
                if let violation = Fuzz.decoder.violation(for: input) {
                    Fuzz.report(violation)
                }
                return 0
            }
        }
        exit(status)
    }

    /// Crashes the process, so that libFuzzer saves the input.
    private static func report(_ violation: String) -> Never {
        fatalError("\(decoder.name) \(violation)")
    }

    // MARK: Corpus

    private static func unpack(into folder: URL) throws {
        for decoder in DecoderTable.all {
            let encodings = (try? Corpus.kept.encodings(for: decoder)) ?? []
            try EncodingFolder(folder).add(encodings, for: decoder)
        }
    }

    private static func pack(_ folder: URL) throws {
        for decoder in DecoderTable.all {
            try Corpus.kept.write(
                try EncodingFolder(folder).encodings(for: decoder), for: decoder)
        }
    }
}
