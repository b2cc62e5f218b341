import Cluster
import ControlAPI
import Foundation
import Glibc
import Logging
import Model
import NodeIO
import Runner

/// What an operator has set, checked and with defaults.
struct DaemonSettings {
    var dataDirectory: String
    /// Set if this is the node of the machine's service, and the command line names no directory.
    var service: ServiceStart?
    var name: String
    var bind: PeerAddress
    var advertise: PeerAddress?
    var api: PeerAddress?
    /// Whether the API speaks neither TLS nor asks for tokens there, on loopback.
    var isAPIOpen: Bool
    /// The operator's own certificate for the API, and its key; files in PEM.
    var apiCertificate: (certificate: String, key: String)?
    /// Where the members of a group have the role `user`.
    var userSocket: UserSocket?
    var rootfs: String?
    var capacity: Resources
    var resources: ResourceSettings
    var labels: [String]
    var profile: TimingProfile
    /// How long the node waits before it takes tasks.
    var policy: StealPolicy
    var volumesAllowed: [String]
    var capabilitiesAllowed: [String]
    var allowsHostNetwork: Bool
    var runtime: String?
    /// How long finished tasks are kept, however many there are; `nil` for the default limits.
    var retention: Duration?
    /// How much of each task's output is kept, in bytes.
    var logSizeBytesMax: UInt64
    /// How much images take on disk, in bytes.
    var imageSizeBytesMax: UInt64
    /// How much the files and logs of tasks take on disk; `nil` for a quarter of the file system.
    var filesSizeBytesMax: UInt64?
    /// The registry for image names that have none, or `docker.io`.
    var defaultRegistry: RegistryHost
    var logLevel: Logger.Level
    var logOutput: LogOutput
    var takesTasks: Bool
    /// Where `join` finds its token.
    var token: JoinTokenSource

    static let known: Set<String> = [
        "resource", "cdi-dir",
        "data-dir", "name", "bind", "advertise", "api", "rootfs", "cpus", "memory", "label",
        "profile", "allow-volume", "runtime", "retain", "log-level", "log-max", "no-tasks", "token",
        "allow-cap", "allow-host-network", "image-max", "steal-policy", "api-cert", "api-key",
        "api-insecure-loopback", "token-file", "user-group", "user-socket",
        "default-registry", "files-max", "log-format",
    ]

    /// Options that may be given several times; in a variable they are parted by commas.
    static let repeatable: Set<String> = [
        "label", "allow-volume", "allow-cap", "resource", "cdi-dir",
    ]

    /// The least memory that a node can give: that of the smallest task.
    static let memoryBytesMin: UInt64 = 4 << 20

    /// The least disk space that a node can give to the files of tasks.
    static let filesSizeBytesMin: UInt64 = 1 << 20

    /// Takes what was given on the command line, else what the environment says, else the file.
    init(given: [String: [String]]) throws {
        var values = try DaemonSettings.files(given["config"] ?? [])
        let variables = DaemonSettings.environment(ProcessInfo.processInfo.environment)
        for higher in [variables, given] {
            if JoinTokenSource.options.contains(where: { higher[$0] != nil }) {
                for option in JoinTokenSource.options { values[option] = nil }
            }
            values.merge(higher) { _, new in new }
        }
        try self.init(values)
        guard given["data-dir"] == nil else { return }
        service = ServiceStart(
            directory: dataDirectory, environment: ProcessInfo.processInfo.environment)
    }

    init(_ values: [String: [String]]) throws {
        func last(_ option: String) -> String? { values[option]?.last }
        token = try JoinTokenSource(text: last("token"), file: last("token-file"))
        dataDirectory = DaemonOptions.dataDirectory(last("data-dir"))
        name = try DaemonSettings.name(last("name"))
        bind = try DaemonSettings.address(last("bind") ?? "0.0.0.0:7946", option: "--bind")
        advertise = try last("advertise").map {
            try DaemonSettings.address($0, option: "--advertise")
        }
        isAPIOpen = try DaemonSettings.flag(
            last("api-insecure-loopback") ?? "false", option: "--api-insecure-loopback")
        api = try DaemonSettings.api(last("api"), isOpen: isAPIOpen)
        apiCertificate = try DaemonSettings.certificate(last("api-cert"), last("api-key"))
        rootfs = try last("rootfs").map(DaemonSettings.rootfs)
        runtime = last("runtime")
        labels = try DaemonSettings.labels(values["label"] ?? [])
        resources = try ResourceSettings(values, labels: labels)
        let profileName = last("profile") ?? "lan"
        guard let profile = TimingProfile(rawValue: profileName) else {
            throw StartFailure("--profile \(profileName): expected lan, wan or local")
        }
        self.profile = profile
        policy = try DaemonSettings.policy(
            last("steal-policy") ?? StealPolicy.all[0].name, for: profile)
        volumesAllowed = values["allow-volume"] ?? []
        for directory in volumesAllowed where !directory.isAbsolutePath {
            throw StartFailure("--allow-volume \(directory): expected an absolute path")
        }
        capabilitiesAllowed = try (values["allow-cap"] ?? []).map { text in
            guard let name = Capabilities.name(text) else {
                throw StartFailure(
                    "--allow-cap \(text): unknown capability; use a name such as NET_RAW, or ALL")
            }
            return name
        }
        allowsHostNetwork = try DaemonSettings.flag(
            last("allow-host-network") ?? "false", option: "--allow-host-network")
        logLevel = try DaemonSettings.logLevel(last("log-level") ?? "info")
        logOutput = LogOutput(format: try .init(option: last("log-format") ?? "text"), node: name)
        takesTasks = !(try DaemonSettings.flag(last("no-tasks") ?? "false", option: "--no-tasks"))
        userSocket = try UserSocket(
            group: last("user-group"), path: last("user-socket"), takesTasks: takesTasks)
        retention = try last("retain").map(DaemonSettings.retention)
        logSizeBytesMax = try DaemonSettings.reading("--log-max") {
            try last("log-max").map { (text) throws(InvalidInput) in try Quantities.bytes(text) }
                ?? RunnerConfiguration.logSizeBytesUsual
        }
        guard logSizeBytesMax >= RunnerConfiguration.logSizeBytesMin else {
            throw StartFailure(
                "--log-max: must be at least \(RunnerConfiguration.logSizeBytesMin >> 10) KiB")
        }
        imageSizeBytesMax = try DaemonSettings.reading("--image-max") {
            try last("image-max").map { (text) throws(InvalidInput) in try Quantities.bytes(text) }
                ?? ImagePruner.limitBytesUsual
        }
        guard imageSizeBytesMax >= ImagePruner.limitBytesMin else {
            throw StartFailure(
                "--image-max: must be at least \(ImagePruner.limitBytesMin >> 20) MiB")
        }
        filesSizeBytesMax = try last("files-max").map(DaemonSettings.filesSize)
        defaultRegistry = try last("default-registry").map(DaemonSettings.registry) ?? .dockerHub
        capacity = try DaemonSettings.capacity(cpus: last("cpus"), memory: last("memory"))
    }

    // MARK: Single options

    /// How long all labels of a node may be together, in bytes: they travel in every packet about it.
    static let labelsSizeBytesMax = 320

    private static func labels(_ wanted: [String]) throws -> [String] {
        for label in wanted where !label.isAssignment || isUnprintable(label) {
            throw StartFailure("--label \(label): expected KEY=VALUE, without whitespace")
        }
        let labels = Set(wanted).sorted()
        guard labels.reduce(0, { $0 + $1.utf8.count + 2 }) <= labelsSizeBytesMax else {
            throw StartFailure(
                "--label: the labels exceed \(labelsSizeBytesMax) bytes in total; use fewer or "
                    + "shorter labels")
        }
        return labels
    }

    private static func name(_ wanted: String?) throws -> String {
        let name = wanted ?? ProcessInfo.processInfo.hostName
        guard (1...63).contains(name.utf8.count), !isUnprintable(name) else {
            throw StartFailure(
                "--name \(name.debugDescription): must be 1 to 63 bytes, without whitespace or "
                    + "control characters")
        }
        return name
    }

    /// Whether a text would tear a line of output apart.
    static func isUnprintable(_ text: String) -> Bool {
        text.unicodeScalars.contains {
            $0.properties.isWhitespace || $0.properties.generalCategory == .control
        }
    }

    private static func api(_ text: String?, isOpen: Bool) throws -> PeerAddress? {
        guard let text, text != "none" else {
            guard !isOpen else {
                throw StartFailure(
                    "--api-insecure-loopback: needs an address; add --api HOST:PORT, or remove "
                        + "the flag")
            }
            return nil
        }
        let api = try address(text, option: "--api")
        guard api.isLoopback || !isOpen else {
            throw StartFailure(
                "--api \(text): without TLS and tokens the API is only allowed on loopback "
                    + "(127.0.0.0/8 or [::1]); remove --api-insecure-loopback")
        }
        return api
    }

    private static func certificate(
        _ certificate: String?, _ key: String?
    ) throws -> (certificate: String, key: String)? {
        switch (certificate, key) {
        case (nil, nil): return nil
        case (let certificate?, let key?): return (certificate, key)
        case (_?, nil):
            throw StartFailure("--api-cert: the private key is missing; add --api-key FILE")
        case (nil, _?):
            throw StartFailure("--api-key: the certificate is missing; add --api-cert FILE")
        }
    }

    private static func logLevel(_ text: String) throws -> Logger.Level {
        guard let level = Logger.Level(rawValue: text.lowercased()) else {
            throw StartFailure("--log-level \(text): expected trace, debug, info, warning or error")
        }
        return level
    }

    private static func rootfs(_ path: String) throws -> String {
        guard path.isAbsolutePath else {
            throw StartFailure("--rootfs \(path): expected an absolute path")
        }
        var isDirectory: ObjCBool = false
        guard FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory),
            isDirectory.boolValue
        else { throw StartFailure("--rootfs \(path): no such directory") }
        return path
    }

    private static func registry(_ text: String) throws -> RegistryHost {
        guard let host = RegistryHost(text) else {
            throw StartFailure(
                "--default-registry \(text): expected HOST[:PORT] without a scheme or a path, "
                    + "such as registry.example:5000; a host without a dot needs a port")
        }
        return host
    }

    private static func retention(_ text: String) throws -> Duration {
        let seconds = try reading("--retain") { try Quantities.seconds(text) }
        guard seconds <= Quantities.retainSecondsMax else {
            throw StartFailure("--retain \(text): must be at most ten years")
        }
        return .seconds(seconds)
    }

    private static func filesSize(_ text: String) throws -> UInt64 {
        let bytes = try reading("--files-max") { try Quantities.bytes(text) }
        guard bytes >= filesSizeBytesMin else {
            throw StartFailure("--files-max \(text): must be at least 1M")
        }
        return bytes
    }

    private static func policy(
        _ wanted: String, for profile: TimingProfile
    ) throws -> StealPolicy {
        guard let policy = StealPolicy.named(wanted, for: profile) else {
            let names = StealPolicy.all.map(\.name).joined(separator: ", ")
            throw StartFailure("--steal-policy \(wanted): expected one of \(names)")
        }
        return policy
    }

    private static func flag(_ text: String, option: String) throws -> Bool {
        switch text.lowercased() {
        case "true", "1", "yes": return true
        case "false", "0", "no": return false
        default: throw StartFailure("\(option) \(text): expected true or false")
        }
    }

    private static func capacity(cpus: String?, memory: String?) throws -> Resources {
        var cores = Double(ProcessInfo.processInfo.activeProcessorCount)
        if let cpus {
            guard let number = try? Quantities.cpus(cpus), number >= 0.001, number <= 4_096 else {
                throw StartFailure(
                    "--cpus \(cpus): expected a number of cores, such as 4, 0.5 or 500m")
            }
            cores = number
        }
        var bytes = ProcessInfo.processInfo.physicalMemory / 5 * 4
        if let memory {
            bytes = try reading("--memory") { try Quantities.bytes(memory) }
            guard bytes >= memoryBytesMin else {
                throw StartFailure(
                    "--memory \(memory): must be at least 4M; to run no tasks, use --no-tasks")
            }
        }
        return Resources(cpuMillis: UInt32((cores * 1_000).rounded()), memoryBytes: bytes)
    }

    /// Names the option whose value could not be read.
    private static func reading<Value>(
        _ option: String, _ body: () throws -> Value
    ) throws -> Value {
        do {
            return try body()
        } catch let error as InvalidInput {
            throw StartFailure("\(option): \(error.description)")
        }
    }
}
