import Foundation
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Tests which image is chosen when an index or an archive has several.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ImageChoiceTests {
    static func platform(_ variant: String, _ architecture: String = Platform.architecture)
        -> String
    {
        #""platform":{"os":"linux","architecture":"\#(architecture)","variant":"\#(variant)"}"#
    }

    /// The annotations with which `docker save` names an image in docker 25 and later.
    private static func saved(_ name: String, _ tag: String) -> String {
        #""annotations":{"io.containerd.image.name":"\#(name):\#(tag)","#
            + #""org.opencontainers.image.ref.name":"\#(tag)"}"#
    }

    private func word(_ bench: ImageBench, _ path: String, as name: String) async throws -> String?
    {
        let image = try await bench.store.import(path, as: imageName(name))
        return bench.text(try await bench.store.unpack(image), "word")
    }

    @Test(
        arguments: [
            (["", "v2"], ""), (["v3", "v2", ""], ""), (["v3", "v2"], "v2"), (["v4", "v3"], "v3"),
            (["", ""], ""), (["v4"], nil),
        ] as [([String], String?)])
    func `the lowest variant that runs here is chosen`(offered: [String], best: String?) throws {
        let bench = try ImageBench()
        let images = offered.enumerated().map { ("\($0)", Self.platform($1)) }
        let layout = try bench.layout(
            "layout", images: [("other", Self.platform("", "s390x"))] + images)
        let index = try ImageIndex(Files.read("\(layout)/index.json") ?? [], limits: ImageLimits())
        let chosen = try? index.choose(tag: "latest", for: Platform(variants: ["v2", "v3"]))
        #expect(chosen == best.flatMap(offered.firstIndex).map { index.entries[$0 + 1] })
    }

    @Test(
        arguments: [
            (["v8.2"], "v8.2"), (["v9", "v8.2"], "v8.2"), (["v8.2", "v8"], "v8"),
            (["v9.2", "v9.0"], "v9.0"), (["v7"], nil),
        ] as [([String], String?)])
    func `the lowest version of arm64 is chosen, through any node`(offered: [String], best: String?)
        throws
    {
        let bench = try ImageBench()
        let images = offered.map { ($0, Self.platform($0, "arm64")) }
        let layout = try bench.layout(
            "layout", images: [("other", Self.platform("", "s390x"))] + images)
        let index = try ImageIndex(Files.read("\(layout)/index.json") ?? [], limits: ImageLimits())
        let chosen = try? index.choose(tag: "latest", for: Platform([.arm64]))
        #expect(chosen == best.flatMap(offered.firstIndex).map { index.entries[$0 + 1] })
    }

    @Test func `a processor's flags give its variants`() {
        let second = "flags\t\t: fpu cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3"
        #expect(Platform.variants(in: "model : x\n\(second) avx2\n") == ["v2"])
        let third = "\(second) avx avx2 bmi1 bmi2 f16c fma abm movbe xsave"
        #expect(Platform.variants(in: third) == ["v2", "v3"])
        #expect(Platform.variants(in: "").isEmpty)
    }

    @Test func `images in a saved layout are chosen by their full names`() async throws {
        let bench = try ImageBench()
        let layout = try bench.layout(
            "layout",
            images: [
                ("web", Self.saved("docker.io/library/web", "latest")),
                ("old", Self.saved("docker.io/library/web", "1")),
                ("team", Self.saved("r.example/team/web", "latest")),
                (
                    "worker",
                    #""annotations":{"org.opencontainers.image.ref.name":"localhost/worker:latest"}"#
                ),
            ])
        for (name, expected) in [
            ("web", "web"), ("docker.io/library/web:1", "old"), ("r.example/team/web", "team"),
            ("worker", "worker"), ("other:1", "old"),
        ] {
            #expect(try await word(bench, layout, as: name) == expected)
        }
        let error = await #expect(throws: ImageError.self) {
            try await word(bench, layout, as: "other")
        }
        #expect(error?.description.contains("library/web:latest, localhost/worker:latest") == true)
    }

    @Test(.enabled(if: ScriptedRegistry.isPossible, "needs skopeo"))
    func `images in an archive of an older docker are chosen by their full names`() async throws {
        let bench = try ImageBench()
        var listed: [String] = []
        let archive = TarBuilder.archive { archive in
            for name in ["web", "worker"] {
                let layer = TarBuilder.archive { $0.file("word", name) }
                let digest = ImageDigest(of: layer)
                let text =
                    #"{"os":"linux","architecture":"\#(Platform.architecture)","#
                    + #""rootfs":{"type":"layers","diff_ids":["\#(digest)"]}}"#
                let file = "\(ImageDigest(of: Array(text.utf8)).hex).json"
                archive.file(file, text)
                archive.member("\(digest.hex)/layer.tar", "0", content: layer)
                listed.append(
                    #"{"Config":"\#(file)","RepoTags":["\#(name):latest"],"#
                        + #""Layers":["\#(digest.hex)/layer.tar"]}"#)
            }
            archive.file("manifest.json", "[\(listed.joined(separator: ","))]")
        }
        let path = try bench.file("saved.tar", archive)
        try bench.shell("gzip -k saved.tar")
        #expect(try await word(bench, path, as: "worker") == "worker")
        #expect(try await word(bench, path + ".gz", as: "docker.io/library/web") == "web")
        let error = await #expect(throws: ImageError.self) {
            try await word(bench, path, as: "other")
        }
        #expect(error?.description.contains("(web:latest, worker:latest)") == true)
    }
}
