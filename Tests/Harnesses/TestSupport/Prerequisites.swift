import Foundation
package import Testing

/// Checks for the programs and privileges that tests need.
///
/// `Scripts/test` installs them. A plain `swift test` skips a test that lacks one, and says why.
package enum Prerequisites {
    /// The programs and files that a node needs, or that tests use to inspect it.
    private static let nodeParts = [
        "crun", "conmon", "/usr/share/containers/seccomp.json", "skopeo", "zstd", "xz",
        "ip", "ps", "jq", "curl", "openssl", "git", "make", "python3",
    ]
    /// The bit of `CAP_SYS_ADMIN`, which root lacks in an ordinary container.
    private static let adminCapability: UInt64 = 1 << 21

    /// Why this process can't mount, or make namespaces; `nil` if it can.
    package static let rootObstacle: String? = {
        guard geteuid() == 0 else { return "needs root" }
        let status = (try? String(contentsOfFile: "/proc/self/status", encoding: .utf8)) ?? ""
        let line = status.split(separator: "\n").first { $0.hasPrefix("CapEff:") }
        let capabilities = line.flatMap { UInt64($0.suffix(16), radix: 16) } ?? 0
        return capabilities & adminCapability == 0
            ? "needs root with CAP_SYS_ADMIN, as in a privileged container" : nil
    }()

    /// Why tests can't start a node, even a rootless one; `nil` if they can.
    package static let nodeObstacle =
        obstacle(lacking: nodeParts) ?? (geteuid() == 0 ? rootObstacle : nil)

    /// Why tests can't run containers as root; `nil` if they can.
    package static let containerObstacle = rootObstacle ?? nodeObstacle

    /// A message that names which of these programs and absolute paths are missing; `nil` if none
    /// is.
    ///
    /// A program must be in the system's own folders, where tasks see it too.
    package static func obstacle(lacking names: [String]) -> String? {
        let missing = names.filter { name in
            (name.hasPrefix("/") ? [name] : ["/usr/bin/\(name)", "/usr/sbin/\(name)"])
                .allSatisfy { !FileManager.default.fileExists(atPath: $0) }
        }
        guard !missing.isEmpty else { return nil }
        return "needs \(missing.joined(separator: ", ")), which Scripts/test installs"
    }
}

extension Trait where Self == ConditionTrait {
    /// For a test that mounts, or makes namespaces.
    package static var needsRoot: Self { .skipped(for: Prerequisites.rootObstacle) }
    /// For a test that starts a node, as any user.
    package static var needsNode: Self { .skipped(for: Prerequisites.nodeObstacle) }
    /// For a test that runs containers, as root.
    package static var needsContainers: Self { .skipped(for: Prerequisites.containerObstacle) }

    /// A trait that skips a test if any of these programs or absolute paths is missing.
    package static func needs(_ names: String...) -> Self {
        .skipped(for: Prerequisites.obstacle(lacking: names))
    }

    /// Skips a test with `obstacle` as the reason, unless `obstacle` is `nil`.
    package static func skipped(for obstacle: String?) -> Self {
        .enabled(if: obstacle == nil, "\(obstacle ?? "")")
    }
}
