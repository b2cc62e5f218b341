import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Layers that docker unpacks, though they are not what GNU tar writes by default.
@Suite(.sharesCore, .needs("zstd"), .timeLimit(.minutes(30))) struct ImageLayerTests {
    private static let whole = TarBuilder.archive { $0.file("word", "here") }

    private func word(_ layers: [[UInt8]]) async throws -> String? {
        let bench = try ImageBench()
        let image = try await bench.image("a", layers: layers)
        return bench.text(try await bench.store.unpack(image), "word")
    }

    /// The lengths truncate the tar archive before and inside the last file's padding, and before,
    /// inside and after the first end-of-archive block.
    @Test(arguments: [516, 700, 1_024, 1_200, 1_536])
    func `a layer may end anywhere after its last file's bytes`(length: Int) async throws {
        #expect(try await word([Array(Self.whole.prefix(length))]) == "here")
    }

    @Test func `a layer may be empty, and have bytes after its end`() async throws {
        #expect(try await word([[], Self.whole + Array("rest".utf8), []]) == "here")
    }

    @Test func `headers are read as leniently as Go reads them`() async throws {
        var signed = TarBuilder.archive { $0.member("word", "0", content: [0x78], link: "é") }
        // A number field may start with NUL bytes, and the checksum may be a sum of signed bytes.
        signed[124] = 0
        signed.replaceSubrange(148..<156, with: Array(repeating: 0x20, count: 8))
        let digits = Array(
            String(signed[..<512].reduce(0) { $0 + Int(Int8(bitPattern: $1)) }, radix: 8).utf8)
        signed.replaceSubrange(148..<(148 + digits.count), with: digits)
        #expect(try await word([signed]) == "x")
        let odd = TarBuilder.archive {
            $0.records([("path", "")])
            $0.file("some/../word", "y")
        }
        #expect(try await word([odd]) == "y")
    }

    @Test(arguments: [
        "--format=gnu", "--format=posix --sparse-version=0.0",
        "--format=posix --sparse-version=0.1", "--format=posix --sparse-version=1.0",
    ])
    func `sparse files come whole, in each of GNU tar's formats`(options: String) async throws {
        let bench = try ImageBench()
        try bench.shell(
            """
            mkdir tree && truncate -s 3M tree/holes && echo here > tree/word
            for n in $(seq 30); do printf $n | dd of=tree/holes bs=64k seek=$n conv=notrunc; done
            tar -C tree --sparse --hole-detection=raw \(options) -cf layer.tar holes word
            """)
        #expect(try #require(Files.read("\(bench.path)/layer.tar")).count < 1 << 20)
        let image = try await bench.store.import("\(bench.path)/layer.tar", as: imageName("a"))
        let root = try await bench.store.unpack(image)
        try bench.shell("cmp tree/holes '\(root)/holes'")
        #expect(Files.names(in: root) == ["holes", "word"] && bench.text(root, "word") == "here")
    }

    @Test(arguments: ["0,9", "0,2", "6,4", "2,2,0,2", "0", "x,4"])
    func `a sparse map that does not fit its file is refused`(map: String) async {
        let layer = TarBuilder.archive {
            $0.records([("GNU.sparse.size", "8"), ("GNU.sparse.map", map)])
            $0.file("word", "here")
        }
        #expect(await imageFailure { _ = try await word([layer]) } == .corrupt)
    }

    @Test(arguments: [(Compression.none, Compression.gzip), (.gzip, .none), (.zstd, .gzip)])
    func `a layer's content says how it is compressed`(
        real: Compression, declared: Compression
    ) async throws {
        let bench = try ImageBench()
        let layout = try bench.layout(
            "a", layers: [Self.whole], compression: real, declared: declared)
        let image = try await bench.store.import(layout, as: imageName("a"))
        #expect(bench.text(try await bench.store.unpack(image), "word") == "here")
    }

    @Test(arguments: [
        "head -c 516 whole", "head -c 1024 whole | gzip", "head -c 1024 whole | zstd",
    ])
    func `an archive without end blocks is imported when it is known to be whole`(
        make: String
    ) async throws {
        let bench = try ImageBench()
        _ = try bench.file("whole", Self.whole)
        try bench.shell("\(make) > input")
        let image = try await bench.store.import("\(bench.path)/input", as: imageName("a"))
        #expect(bench.text(try await bench.store.unpack(image), "word") == "here")
    }
}
