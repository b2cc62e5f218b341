import Foundation
import TestSupport
import Testing

/// Tests `run` with images that must be pulled, are faulty, or were lost with their node.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct ImageUseTests {
    /// An OCI layout whose command prints `word`.
    private func layout(
        _ cluster: TestCluster, saying word: String, change: (Data) -> Data = { $0 }
    ) async throws -> URL {
        let tree = try await ImageTree(at: cluster.folder.appendingPathComponent("tree-\(word)"))
        try tree.put(Data(word.utf8), at: "/zzz")
        let layout = cluster.folder.appendingPathComponent("layout-\(word)")
        try await tree.layout(
            at: layout, process: #"{"Cmd":["/bin/sh","-c","echo \#(word)"]}"#, change: change)
        return layout
    }

    @Test(.enabled(if: TestRegistry.isPossible, "needs docker-registry and skopeo"))
    func `run pulls what the cluster lacks, as --pull says, and a digest changes no tag`()
        async throws
    {
        try await TestRegistry.run { registry in
            try await TestCluster.run(of: 1, options: ["--default-registry", registry.host]) {
                cluster in
                let node = cluster.nodes[0]
                func run(_ words: String..., says word: String, pulls: Bool) async throws {
                    let result = try await node.client(["run"] + words)
                    #expect(result.code == 0 && result.output == word + "\n", "\(words) \(result)")
                    #expect(result.errors.contains("pulled") == pulls, "\(words) \(result)")
                }
                let old = try await registry.push(layout(cluster, saying: "old"), as: "app")
                let denied = try await node.client("run", "--image", "app")
                #expect(denied.code == 125 && denied.errors.contains("credentials"), "\(denied)")
                let docker = try #require(node.environment["DOCKER_CONFIG"])
                try await registry.logIn(to: "\(docker)/config.json")
                #expect(
                    try await node.client("run", "--pull", "never", "--image", "app").code == 125)
                try await run("--image", "app", says: "old", pulls: true)

                try await registry.push(layout(cluster, saying: "new"), as: "app")
                try await run("--image", "docker.io/library/app", says: "old", pulls: false)
                try await run("--pull", "always", "--image", "app", says: "new", pulls: true)
                let pulled = try await node.client("image", "pull", "app@\(old)")
                #expect(pulled.code == 0 && pulled.output.hasPrefix("sha256:"), "\(pulled)")
                try await run("--image", "app", says: "new", pulls: false)
                try await run("--image", "app@\(old)", says: "old", pulls: false)
                let names = try await node.client("image", "ls", "-o", "name").output
                #expect(names == "app@\(old)\napp:latest\n")
                try await run("--image", "\(registry.host)/app@\(old)", says: "old", pulls: true)
                #expect(try await node.client("image", "rm", "app@\(old)").code == 0)
            }
        }
    }

    @Test func `a faulty image fails its task once, and the node goes on`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let cut = try await layout(cluster, saying: "cut") { $0.prefix($0.count / 2 + 1) }
            let bare = try await layout(cluster, saying: "bare") { whole in
                // Strip the tar's zero padding. The last file is text, so no content is lost.
                whole.prefix(through: whole.lastIndex { $0 != 0 } ?? 0)
            }
            #expect(try await node.client("image", "import", cut.path, "cut").code == 0)
            #expect(try await node.client("image", "import", bare.path, "bare").code == 0)
            let failed = try await node.client("run", "--image", "cut")
            #expect(failed.code == 125 && failed.errors.contains("is truncated"), "\(failed)")
            #expect(try await cluster.tasks(seenBy: node).map(\.attempts.count) == [1])
            #expect(try await node.client("run", "--image", "bare").output == "bare\n")
            let log = try String(contentsOfFile: node.dataDirectory.path + ".log", encoding: .utf8)
            #expect(!log.contains("takes no tasks"))
        }
    }

    @Test func `an import survives the immediate loss of its node`() async throws {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            let (other, origin) = (cluster.nodes[0], cluster.nodes[2])
            let layout = try await layout(cluster, saying: "kept")
            let imported = try await origin.client("image", "import", layout.path, "box")
            await origin.kill()
            #expect(imported.code == 0 && imported.errors.isEmpty, "\(imported)")
            let result = try await other.client("run", "--pull", "never", "--image", "box")
            #expect(result.output == "kept\n", "\(result)")
        }
    }

    @Test func `an import warns of a single copy, and client why names the image once it is lost`()
        async throws
    {
        try await TestCluster.run(of: 2, options: TestCluster.shortLease) { cluster in
            let (other, origin) = (cluster.nodes[0], cluster.nodes[1])
            // The other node learns the image's name, but cannot store its content.
            let work = other.dataDirectory.appendingPathComponent("images/work")
            try FileManager.default.removeItem(at: work)
            let layout = try await layout(cluster, saying: "lost")
            let imported = try await origin.client("image", "import", layout.path, "box")
            #expect(imported.code == 0 && imported.errors.contains("only 1 of 2"), "\(imported)")
            await origin.kill()
            let task = try await other.client("run", "-d", "--image", "box").output
                .trimmingCharacters(in: .newlines)
            try await eventually("why names the image") {
                try await other.client("why", task).output.contains(
                    /image box:latest .* is missing/)
            }
        }
    }
}
