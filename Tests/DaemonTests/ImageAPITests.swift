import ArgumentParser
import ControlAPI
import Foundation
import NIOHTTP1
import NodeIO
import Runner
import Secrets
import TestSupport
import Testing

@testable import Daemon

/// The API routes and the daemon setting that image pulls depend on.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ImageAPITests {
    @Test func `every field of an image's answers is described, and nothing else`() throws {
        func check(_ value: some Encodable, _ name: String) throws {
            let object = try JSONSerialization.jsonObject(with: JSONEncoder().encode(value))
            let keys = Set(try #require(object as? [String: Any]).keys)
            #expect(try keys == APIDescriptionTests().schema(name), "\(name)")
        }
        var image = ImageView(name: "n", digest: "d", size: 1, node: "i", named: "t", present: true)
        (image.copies, image.notice, image.owner, image.arch) = (1, "n", "o", "a")
        try check(image, "Image")
        var lookup = ImageLookup(digest: "d", registry: "r")
        lookup.arch = "a"
        try check(lookup, "ImageLookup")
        let error = ErrorBody(code: "c", message: "m").error
        let frame = PullFrame(bytes: 1, total: 1, notice: "n", image: image, error: error)
        try check(frame, "PullFrame")
    }

    @Test func `a lookup names the registry that a pull would ask`() async throws {
        try await TestAPI.run { api in
            for (name, registry) in [
                ("x", "127.0.0.1:1"), ("docker.io/library/x", "127.0.0.1:1"),
                ("localhost:2/x", "localhost:2"),
            ] {
                let answer = try await api.ask(.GET, "/v1/images/lookup?name=\(name)")
                #expect(
                    try answer.value(ImageLookup.self)
                        == ImageLookup(digest: nil, registry: registry))
            }
            #expect(try await api.ask(.GET, "/v1/images/lookup?name=X").status == 400)
        }
    }

    @Test func `no image can be given a digest as its name`() async throws {
        try await TestAPI.run { api in
            let name = "x@sha256:" + String(repeating: "a", count: 64)
            for answer in [
                try await api.ask(.POST, "/v1/images?name=\(name)", "anything"),
                try await api.ask(
                    .POST, "/v1/images/pull", #"{"reference":"x","name":"\#(name)"}"#),
            ] {
                #expect(answer.status == 400)
                #expect(answer.error?.message.contains("a digest cannot be assigned") == true)
            }
        }
    }

    @Test func `the default registry comes from an option, a variable or the file`() throws {
        #expect(try DaemonSettings([:]).defaultRegistry == .dockerHub)
        for values in [
            try DaemonOptions.parse(["--default-registry", "localhost:5000"]).given,
            DaemonSettings.environment(["MAGPIE_DEFAULT_REGISTRY": "localhost:5000"]),
            try DaemonSettings.parse(
                TextFile(bytes: Array("default-registry = localhost:5000\n".utf8)), path: "file"),
        ] {
            #expect(try DaemonSettings(values).defaultRegistry.description == "localhost:5000")
        }
    }

    @Test(arguments: [
        "", "mirror", "library", "http://a.example", "a.example/team", "a.example:0", "a:70000",
        "a b.example",
    ])
    func `an invalid registry is refused`(text: String) {
        #expect(throws: StartFailure.self) { try DaemonSettings(["default-registry": [text]]) }
    }
}
