import ControlAPI
import Foundation
import OperatingSystem
import Model
import TestSupport
import Testing

@testable import APIClient
@testable import ClientFixtures
@testable import Slurm
@testable import Submission
@testable import Workspace

/// Tests stored registry credentials, and image pulls through a node of the previous version.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ImagePullTests {
    private final class Home {
        let path = FileManager.default.temporaryDirectory.path + "/magpie-home-\(UUID())"

        deinit { try? FileManager.default.removeItem(atPath: path) }

        func write(_ text: String, to file: String) throws {
            // Write the file from a subprocess. If this process wrote it, another test's child
            // could inherit the descriptor, and a file that is open for writing cannot be executed.
            let script = #"printf %s "$0" | install -D -m 700 /dev/stdin "$1""#
            try #require(
                Programs.run("/bin/sh", ["-c", script, text, "\(path)/\(file)"]).code == 0)
        }

        /// Looks up the stored credentials for an image, and returns them with any warnings.
        ///
        /// `variables` sets environment variables to paths relative to the home folder.
        func find(
            _ image: String, at registry: String = "r.example",
            with variables: [String: String] = [:]
        ) throws -> (entry: [String: String]?, warnings: [String]) {
            var environment = ["HOME": path, "XDG_RUNTIME_DIR": "\(path)/run"]
            environment["PATH"] = "\(path)/bin:/usr/bin:/bin"
            for (name, value) in variables { environment[name] = "\(path)/\(value)" }
            var warnings: [String] = []
            let stored = StoredCredentials(environment: environment) { warnings.append($0) }
            guard let text = stored.find(for: try #require(ImageName(image)), at: registry) else {
                return (nil, warnings)
            }
            let file = try JSONDecoder().decode(
                [String: [String: [String: String]]].self, from: Data(text.utf8))
            #expect(file["auths"].map { Array($0.keys) } == [registry])
            return (file["auths"]?[registry], warnings)
        }
    }

    @Test(
        arguments: [
            (".docker/config.json", [:]), ("run/containers/auth.json", [:]),
            (".config/containers/auth.json", [:]), ("d/config.json", ["DOCKER_CONFIG": "d"]),
            ("a.json", ["REGISTRY_AUTH_FILE": "a.json"]),
            ("c/containers/auth.json", ["XDG_CONFIG_HOME": "c"]),
        ] as [(String, [String: String])])
    func `credentials are found where docker and podman keep them`(
        file: String, variables: [String: String]
    ) throws {
        let home = Home()
        try home.write(
            #"{"auths":{"r.example":{"auth":"mine"},"other.example":{"auth":"no"}}}"#, to: file)
        #expect(try home.find("r.example/x", with: variables).entry == ["auth": "mine"])
    }

    @Test func `only the entry of the registry that is asked is sent`() throws {
        let home = Home()
        try home.write(
            #"""
            {"auths":{"https://index.docker.io/v1/":{"auth":"hub"},"r.example/team":{"auth":"team"},
            "https://r.example/v2/":{"username":"u","password":"p"},"r.example/te":{"auth":"no"}}}
            """#, to: ".docker/config.json")
        #expect(try home.find("x", at: "docker.io").entry == ["auth": "hub"])
        #expect(try home.find("r.example/team/x").entry == ["auth": "team"])
        #expect(try home.find("r.example/tea/x").entry == ["auth": "dTpw"])
        #expect(try home.find("docker.io/library/x", at: "r.example:5000").entry == nil)
    }

    @Test(arguments: [#""credsStore":"test""#, #""credHelpers":{"r.example":"test"}"#])
    func `a credential helper is asked`(setting: String) throws {
        let home = Home()
        try home.write(#"{"auths":{"r.example":{}},\#(setting)}"#, to: ".docker/config.json")
        #expect(try home.find("r.example/x").warnings.first?.contains("credential-test") == true)
        try home.write(
            "#!/bin/sh\n" + #"echo "{\"Username\":\"$1\",\"Secret\":\"$(cat)\"}""#,
            to: "bin/docker-credential-test")
        let auth = Data("get:r.example".utf8).base64EncodedString()
        let (entry, warnings) = try home.find("r.example/x")
        #expect(entry == ["auth": auth], "\(warnings)")
    }

    @Test func `a damaged file is named and passed over`() throws {
        let home = Home()
        try home.write("{secret", to: "run/containers/auth.json")
        try home.write(#"{"auths":{"r.example":{"auth":"mine"}}}"#, to: ".docker/config.json")
        let (entry, warnings) = try home.find("r.example/x")
        #expect(entry == ["auth": "mine"] && warnings.count == 1)
        #expect(warnings.allSatisfy { $0.contains("auth.json") && !$0.contains("secret") })
    }
}
