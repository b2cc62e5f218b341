/// The parts of a bundle's `config.json` that Magpie sets; properties are named as the JSON keys.
///
/// Source: OCI Runtime Specification 1.0.2, "Configuration".
struct OCIConfiguration: Encodable {
    struct Root: Encodable {
        var path: String
        var readonly: Bool
    }

    struct Process: Encodable {
        var terminal: Bool
        var user: User
        var cwd: String
        var args: [String]
        var env: [String]
        var noNewPrivileges = true
        var capabilities: [String: [String]]
        var rlimits: [Rlimit]
        var oomScoreAdj: Int?
        var consoleSize: [String: Int]?
    }

    struct User: Encodable {
        var uid: UInt32
        var gid: UInt32
        var additionalGids: [UInt32]
    }

    struct Rlimit: Encodable {
        var type: String
        var hard: UInt64
        var soft: UInt64
    }

    struct Mount: Encodable {
        var destination: String
        var type: String
        var source: String
        var options: [String]
    }

    struct Linux: Encodable {
        var namespaces: [Namespace]
        var rootfsPropagation: String
        var maskedPaths: [String]
        var readonlyPaths: [String]
        var seccomp: Seccomp
        var cgroupsPath: String?
        var resources: Resources?
        var devices: [Device]?
        var uidMappings: [[String: UInt32]]?
        var gidMappings: [[String: UInt32]]?
    }

    struct Namespace: Encodable {
        var type: String
        var path: String?
    }

    struct Resources: Encodable {
        var devices: [DeviceRule]
        var cpu: [String: Int]
        var pids: [String: Int]
        var memory: [String: UInt64]?
    }

    struct DeviceRule: Encodable {
        var allow: Bool
        var access: String
        var type: String?
        var major: UInt32?
        var minor: UInt32?
    }

    struct Device: Encodable {
        var path: String
        var type: String
        var major: UInt32
        var minor: UInt32
        var fileMode: UInt32
        var uid: UInt32?
        var gid: UInt32?
    }

    struct Hook: Encodable, Equatable {
        var path: String
        var args: [String]
        var env: [String]
        var timeout: UInt32?
    }

    struct Seccomp: Encodable {
        var defaultAction: String
        var defaultErrnoRet: Int?
        var architectures: [String]
        var syscalls: [SystemCallRule]
    }

    struct SystemCallRule: Encodable {
        var names: [String]
        var action: String
        var errnoRet: Int?
        var args: [ArgumentCondition]?
    }

    struct ArgumentCondition: Codable {
        var index: UInt32
        var value: UInt64?
        var valueTwo: UInt64?
        var op: String
    }

    var ociVersion = "1.0.2"
    var hostname: String
    var root: Root
    var process: Process
    var mounts: [Mount]
    var linux: Linux
    var annotations: [String: String]
    var hooks: [String: [Hook]]?
}
