import Fuzzing
import Model
import Testing

/// Runs every decoder on its stored corpus, and on many damaged encodings.
@Suite struct DecoderTests {
    /// A decoder, shown by name in test titles.
    struct Row: CustomTestStringConvertible, Sendable {
        let decoder: ByteDecoder
        var testDescription: String { decoder.name }
    }

    static let rows = DecoderTable.all.map(Row.init)

    /// How many damaged encodings each decoder gets here; `Scripts/fuzz` gives it many more.
    private static let damagedCount = 400

    @Test(arguments: rows)
    func `the stored corpus round-trips, and some of it is accepted`(row: Row) throws {
        let encodings = try Corpus.kept.encodings(for: row.decoder)
        #expect(encodings.contains { row.decoder.accepts($0) }, "nothing real is kept")
        for bytes in encodings { #expect(row.decoder.violation(for: bytes) == nil) }
    }

    @Test(arguments: rows)
    func `every truncation and bit flip is refused, or decoded consistently`(
        row: Row
    ) throws {
        // Skip large encodings, which would take too long here; another test mutates them.
        for bytes in try Corpus.kept.encodings(for: row.decoder) where bytes.count <= 128 {
            for count in bytes.indices {
                #expect(row.decoder.violation(for: Array(bytes.prefix(count))) == nil)
            }
            for bit in 0..<(8 * min(bytes.count, row.decoder.costsFiles ? 8 : 128)) {
                var damaged = bytes
                damaged[bit / 8] ^= 1 << UInt8(bit % 8)
                #expect(row.decoder.violation(for: damaged) == nil)
            }
        }
    }

    @Test(arguments: rows)
    func `no mutated input traps, or breaks a decoder's guarantee`(row: Row) throws {
        let encodings = try Corpus.kept.encodings(for: row.decoder)
        var mutator = Mutator(seed: 5, corpus: encodings)
        for _ in 0..<(row.decoder.costsFiles ? 40 : DecoderTests.damagedCount) {
            #expect(row.decoder.violation(for: mutator.next()) == nil)
        }
    }

    @Test func `no two decoders have one name`() {
        #expect(Set(DecoderTable.all.map(\.fileName)).count == DecoderTable.all.count)
    }

    // MARK: The check itself

    @Test func `a broken guarantee is noticed`() {
        let sloppy = ByteDecoder("sloppy", .canonical) { $0.filter { $0 != 0 } }
        #expect(sloppy.violation(for: [1, 2]) == nil)
        #expect(sloppy.violation(for: [1, 0, 2]) != nil)
        let unsettled = ByteDecoder("unsettled", .settled) { $0 + [0] }
        #expect(unsettled.violation(for: []) != nil)
        let mute = ByteDecoder("mute", .settled) { bytes in
            guard bytes.isEmpty else { throw CodecError.malformed }
            return [1]
        }
        #expect(mute.violation(for: []) != nil)
        #expect(mute.violation(for: [2]) == nil)
    }

    @Test func `mutations depend on the seed alone, stay within the size limit, and vary`() {
        var first = Mutator(seed: 1, corpus: [[1, 2, 3]])
        var second = Mutator(seed: 1, corpus: [[1, 2, 3]])
        var seen: Set<[UInt8]> = []
        for _ in 0..<1_000 {
            let bytes = first.next()
            #expect(bytes == second.next())
            #expect(bytes.count <= Mutator.sizeBytesMax)
            seen.insert(bytes)
        }
        #expect(seen.count > 500)
    }
}

extension ByteDecoder {
    /// Whether each decode creates files.
    fileprivate var costsFiles: Bool { name.hasPrefix("Runner.") }
}
