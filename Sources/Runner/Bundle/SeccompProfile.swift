import Foundation

/// podman's seccomp profile, reduced to this machine's architectures and a task's capabilities.
final class SeccompProfile: @unchecked Sendable {
    private let document: SeccompDocument
    private let lock = NSLock()
    private var rights: [Set<String>: Rights] = [:]

    /// The seccomp rules shared by all tasks with one set of capabilities.
    struct Rights {
        /// The `linux.seccomp` object of an OCI configuration.
        let rules: OCIConfiguration.Seccomp
        /// The compiled rules in Base64; `nil` if compiling failed.
        let compiled: String?
    }

    /// How many filters are cached; a full cache is cleared.
    private static let rightsMax = 64

    init(path: String) throws(RunnerError) {
        guard let bytes = Files.read(path),
            let document = try? JSONDecoder().decode(SeccompDocument.self, from: Data(bytes))
        else {
            throw RunnerError(
                "the seccomp profile \(path) is unreadable or invalid; reinstall "
                    + "golang-github-containers-common")
        }
        self.document = document
    }

    /// The system calls allowed to a task with these capabilities.
    func rights(for capabilities: Set<String>) -> Rights {
        lock.withLock {
            if let known = rights[capabilities] { return known }
            if rights.count >= SeccompProfile.rightsMax { rights = [:] }
            let rules = make(capabilities)
            let made = Rights(
                rules: rules,
                compiled: SeccompFilter(rules).map { Data($0.program).base64EncodedString() })
            rights[capabilities] = made
            return made
        }
    }

    /// System calls denied here although podman allows them: they expose the host root's keyrings.
    private static let refused: Set<String> = ["keyctl"]

    private func make(_ capabilities: Set<String>) -> OCIConfiguration.Seccomp {
        let kept = document.syscalls.filter { SeccompProfile.applies($0, capabilities) }.map {
            OCIConfiguration.SystemCallRule(
                names: ($0.names ?? []).filter { !SeccompProfile.refused.contains($0) },
                action: $0.action, errnoRet: $0.errnoRet,
                args: $0.args?.isEmpty == false ? $0.args : nil)
        }
        return OCIConfiguration.Seccomp(
            defaultAction: document.defaultAction, defaultErrnoRet: document.defaultErrnoRet,
            architectures: SeccompProfile.architecture.oci,
            syscalls: kept.filter { !$0.names.isEmpty })
    }

    private static func applies(_ rule: SeccompDocument.Rule, _ capabilities: Set<String>) -> Bool {
        let wantedArchitectures = rule.includes?.arches ?? []
        if !wantedArchitectures.isEmpty, !wantedArchitectures.contains(architecture.go) {
            return false
        }
        if (rule.excludes?.arches ?? []).contains(architecture.go) { return false }
        if !(rule.includes?.caps ?? []).allSatisfy(capabilities.contains) { return false }
        return !(rule.excludes?.caps ?? []).contains { capabilities.contains($0) }
    }

    #if arch(arm64)
        private static let architecture = (
            go: "arm64", oci: ["SCMP_ARCH_AARCH64", "SCMP_ARCH_ARM"]
        )
    #else
        private static let architecture = (
            go: "amd64", oci: ["SCMP_ARCH_X86_64", "SCMP_ARCH_X86", "SCMP_ARCH_X32"]
        )
    #endif
}

/// The profile's file, in the format of containers-common.
private struct SeccompDocument: Decodable {
    /// A rule, and the machines and tasks to which it applies.
    struct Rule: Decodable {
        var names: [String]?
        var action: String
        var errnoRet: Int?
        var args: [OCIConfiguration.ArgumentCondition]?
        var includes: Scope?
        var excludes: Scope?
    }

    struct Scope: Decodable {
        var arches: [String]?
        var caps: [String]?
    }

    var defaultAction: String
    var defaultErrnoRet: Int?
    var syscalls: [Rule]
}
