import Console
import ControlAPI
import Foundation
import Glibc
import Model
import OperatingSystem

/// Finds the credentials that `podman login` or `docker login` has stored for one registry.
///
/// Credentials for other registries never leave this machine. An unusable auth file or credential
/// helper is reported and skipped, since the image may be public.
///
/// Source: containers-auth.json(5); docker's credential helper protocol.
struct StoredCredentials {
    var environment = ProcessInfo.processInfo.environment
    /// Warns of a skipped auth file or credential helper, never revealing its content.
    var warn: (String) -> Void = { Output.notice($0) }

    /// The size limit in bytes for an auth file, and for a credential helper's output.
    static let sizeBytesMax = 1 << 20
    /// A credential helper's timeout in seconds; it may have to unlock the user's keychain.
    private static let helperSecondsMax = 60
    /// The key under which docker keeps Docker Hub's entry.
    private static let dockerHubKey = "https://index.docker.io/v1/"

    /// The files to look in, in order: podman's, then docker's.
    var files: [String] {
        func variable(_ name: String) -> String? { environment[name]?.nonEmpty }
        let home = variable("HOME")
        let settings = variable("XDG_CONFIG_HOME") ?? home.map { "\($0)/.config" }
        let podman =
            variable("REGISTRY_AUTH_FILE").map { [$0] }
            ?? [
                variable("XDG_RUNTIME_DIR").map { "\($0)/containers/auth.json" }
                    ?? "/run/containers/\(getuid())/auth.json",
                settings.map { "\($0)/containers/auth.json" },
            ].compactMap { $0 }
        let docker = variable("DOCKER_CONFIG") ?? home.map { "\($0)/.docker" }
        return podman + (docker.map { ["\($0)/config.json"] } ?? [])
    }

    /// The text of an auth file that holds only the image's credentials; `nil` if none are stored.
    func find(for name: ImageName, at registry: String) -> String? {
        let path = registry == ImageName.dockerHub ? name.paths.last ?? name.path : name.path
        for file in files {
            guard let settings = read(file),
                let entry = entry(in: settings, registry: registry, path: path),
                let data = try? JSONSerialization.data(
                    withJSONObject: ["auths": [registry: entry]], options: .sortedKeys)
            else { continue }
            return String(decoding: data, as: UTF8.self)
        }
        return nil
    }

    private func read(_ path: String) -> [String: Any]? {
        guard access(path, F_OK) == 0 else { return nil }
        let data = try? FileHandle(forReadingFrom: URL(filePath: path))
            .read(upToCount: StoredCredentials.sizeBytesMax)
        if data == nil, access(path, R_OK) == 0 { return nil }
        guard let data, let settings = StoredCredentials.object(data) else {
            warn("ignoring the credentials in \(path): it cannot be read as a JSON object")
            return nil
        }
        return settings
    }

    private func entry(
        in settings: [String: Any], registry: String, path: String
    ) -> [String: String]? {
        let helpers = settings["credHelpers"] as? [String: Any] ?? [:]
        let own = helpers.keys.sorted().first { StoredCredentials.scope(of: $0) == registry }
        if let helper = (own.flatMap { helpers[$0] } ?? settings["credsStore"]) as? String,
            !helper.isEmpty, let entry = ask(helper, about: registry)
        {
            return entry
        }
        // Podman keeps entries for namespaces too; the most specific one counts.
        let auths = settings["auths"] as? [String: Any] ?? [:]
        let keys = auths.keys.sorted().filter {
            "\(registry)/\(path)/".hasPrefix(StoredCredentials.scope(of: $0) + "/")
        }.sorted { StoredCredentials.scope(of: $0).count > StoredCredentials.scope(of: $1).count }
        for key in keys {
            guard let fields = auths[key] as? [String: Any] else { continue }
            var entry: [String: String] = [:]
            if let user = fields["username"] as? String, let secret = fields["password"] as? String
            {
                entry["auth"] = StoredCredentials.auth(user, secret)
            }
            for field in ["auth", "identitytoken"] {
                if let value = fields[field] as? String, !value.isEmpty { entry[field] = value }
            }
            if !entry.isEmpty { return entry }
        }
        return nil
    }

    /// Runs `docker-credential-HELPER get`.
    private func ask(_ helper: String, about registry: String) -> [String: String]? {
        let program = "docker-credential-\(helper)"
        let server = registry == ImageName.dockerHub ? StoredCredentials.dockerHubKey : registry
        guard let result = try? run(program, input: server) else {
            warn("ignoring the credential helper \(program): it cannot be started")
            return nil
        }
        let answer = Data(result.output)
        guard result.code == 0, let fields = StoredCredentials.object(answer),
            let user = fields["Username"] as? String, let secret = fields["Secret"] as? String
        else {
            if !String(decoding: answer, as: UTF8.self).contains("credentials not found") {
                warn(
                    "ignoring the credential helper \(program): it is missing or gave no "
                        + "credentials (exit code \(result.end.signal ?? result.code))")
            }
            return nil
        }
        guard !secret.isEmpty else { return nil }
        guard user == "<token>" else { return ["auth": StoredCredentials.auth(user, secret)] }
        return ["auth": StoredCredentials.auth(user, ""), "identitytoken": secret]
    }

    private func run(_ program: String, input: String) throws -> ProgramResult {
        let words = ["/usr/bin/timeout", "-k", "1", "\(Self.helperSecondsMax)", program, "get"]
        var helper = Invocation(words, environment: environment)
        helper.closesOthers = true
        _ = try helper.pipe(\.input).write(input.utf8)
        return try ProgramResult(
            of: helper, within: .seconds(2 * Self.helperSecondsMax), sizeBytesMax: Self.sizeBytesMax
        )
    }

    /// The registry or namespace that an auth file's key applies to; for a URL, its host.
    private static func scope(of key: String) -> String {
        var parts = key.split(separator: "/").map(String.init)
        if ["http:", "https:"].contains(parts.first) { parts = Array(parts.dropFirst().prefix(1)) }
        if ["index.docker.io", "registry-1.docker.io"].contains(parts.first) {
            parts[0] = ImageName.dockerHub
        }
        return parts.joined(separator: "/")
    }

    private static func auth(_ user: String, _ secret: String) -> String {
        Data("\(user):\(secret)".utf8).base64EncodedString()
    }

    private static func object(_ data: Data) -> [String: Any]? {
        (try? JSONSerialization.jsonObject(with: data)) as? [String: Any]
    }
}
