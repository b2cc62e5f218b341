import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Tests different spellings of the same image name, and references by digest.
@Suite struct ImageSpellingTests {
    private static let digest = ImageBench.digest([9])

    private func name(_ text: String) throws -> ImageName { try #require(ImageName(text)) }

    @Test(arguments: [
        ("docker.io/library/x", "x:latest"), ("docker.io/x:1", "x:1"), ("library/x", "x:latest"),
        ("index.docker.io/library/x", "x:latest"), ("docker.io/team/x", "team/x:latest"),
        ("docker.io/library/a/b", "library/a/b:latest"), ("localhost/x", "localhost/x:latest"),
        ("r.example/library/x", "r.example/library/x:latest"),
        ("docker.io/r.example/x", "docker.io/r.example/x:latest"),
        ("docker.io/library/x:1@\(digest)", "x@\(digest)"),
    ])
    func `a name has a shortest spelling`(text: String, shortest: String) throws {
        #expect(try name(text).shortest.description == shortest)
        #expect(try name(text).spellings.contains(name(text)))
    }

    @Test func `a name by digest is sent as a tag, which every version reads`() throws {
        let pinned = try name("app@\(Self.digest)")
        var reader = ByteReader(pinned.encoded)
        #expect(try reader.string(max: ImageName.sizeBytesMax) == "app:_sha256-\(Self.digest.hex)")
        #expect(try ImageName(decoding: pinned.encoded) == pinned)
        #expect(try name(pinned.description) == pinned && name("app").digest == nil)
    }

    @Test func `all spellings find, replace and remove the same image`() throws {
        let bench = ImageBench(1)
        let (old, new) = (bench.image(1, parts: [1]), bench.image(2, parts: [1]))
        let (short, full) = (try name("x"), try name("docker.io/library/x"))
        func digests() -> [ImageDigest?] {
            [short, full].map { bench.replicas[0].catalog.resolve($0)?.entry.digest }
        }
        _ = bench.importImage(old, as: "docker.io/library/x", on: 0)
        #expect(digests() == [old.digest, old.digest])
        _ = bench.importImage(new, as: "x", on: 0)
        #expect(digests() == [new.digest, new.digest])
        #expect(bench.replicas[0].catalog.listed.map(\.name) == [short])
        _ = bench.setName("library/x", nil, on: 0)
        #expect(digests() == [nil, nil])
    }

    @Test func `spellings that an earlier version kept apart still mean their own images`() throws {
        var catalog = ImageCatalog()
        let rows: [(String, ImageDigest?)] = [
            ("x", ImageBench.digest([1])), ("docker.io/library/x", ImageBench.digest([2])),
            ("docker.io/library/y", ImageBench.digest([3])), ("y", nil),
        ]
        for (stamp, (text, digest)) in rows.enumerated() {
            let entry = ImageEntry(
                digest: digest, sizeBytes: 1, stamp: UInt64(stamp), node: ImageBench.id(0))
            _ = catalog.join(ImageCatalog.Row(name: try name(text), entry: entry))
        }
        for (text, digest) in rows.dropLast() {
            #expect(catalog.resolve(try name(text))?.entry.digest == digest)
            #expect(try catalog.listed.map(\.name).contains(name(text)))
        }
    }

    @Test func `an image is found by its own digest`() throws {
        let bench = ImageBench(1)
        let image = bench.image(1, parts: [1])
        _ = bench.importImage(image, as: "app:1", on: 0)
        let catalog = bench.replicas[0].catalog
        #expect(catalog.resolve(try name("app@\(image.digest)"))?.entry.digest == image.digest)
        #expect(catalog.resolve(try name("app@\(Self.digest)")) == nil)
    }
}
