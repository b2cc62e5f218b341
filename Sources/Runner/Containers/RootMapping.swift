package import Model
import Synchronization

/// Runs a host-network task in a user namespace whose root maps to the task's user.
///
/// The namespace does not own the network, so the task's capabilities do not apply to it.
final class RootMapping: Sendable {
    private let configuration: RunnerConfiguration
    private let guardian: Guard
    /// Whether a trial mount has succeeded; failures are retried, since they may be temporary.
    private let isPossible = Mutex(false)

    init(_ configuration: RunnerConfiguration, guardian: Guard) {
        (self.configuration, self.guardian) = (configuration, guardian)
    }

    /// If `spec` has a `rootAccount`, returns a copy that has a user namespace and no account.
    ///
    /// If the node cannot map root to that account, `spec` is returned unchanged, and the task runs
    /// as the account's user.
    func apply(
        to spec: TaskSpec, _ paths: ContainerPaths, _ notes: inout [String]
    ) throws(RunnerError) -> TaskSpec {
        guard let account = spec.rootAccount, configuration.rootlessUser == nil else { return spec }
        if let obstacle = try obstacle(in: paths) {
            notes.append(
                "the task runs as UID \(account.user) without capabilities, and not as the "
                    + "container's own user: \(obstacle)")
            return spec
        }
        isPossible.withLock { $0 = true }
        var mapped = spec
        (mapped.account, mapped.options.hasUserNamespace) = (nil, true)
        return mapped
    }

    /// Tests whether an overlay root can be mounted for a user namespace; returns the reason if
    /// not.
    private func obstacle(in paths: ContainerPaths) throws(RunnerError) -> String? {
        guard KernelSupport.allowsUserNamespaces else {
            return "this node has no user namespaces (sysctl user.max_user_namespaces)"
        }
        if isPossible.withLock({ $0 }) { return nil }
        let trial = "\(paths.layer)/trial"
        defer { Files.remove(trial) }
        var folders = ["lower", "layer/upper", "layer/work", "root"].map { "\(trial)/\($0)" }
        for folder in folders { try Files.makeDirectory(folder) }
        if let rootfs = configuration.rootfs { folders[0] = rootfs }
        let sandbox = try guardian.open(isLeaseBound: false, hasUsers: true).sandbox
        defer { sandbox.end() }
        let options = ["--users", "/proc/\(sandbox.process)", "--overlay"] + folders
        let result = try Programs.run(configuration.launcher, options + ["--", "/bin/true"])
        guard result.code != 0 else { return nil }
        return "this node needs Linux 5.19, and ID-mapped mounts for its data directory"
    }

    /// A note for the user if a release 0.3.0 guard did not map the container's root to `account`.
    static func note(on sandbox: Sandbox, for account: UnixAccount) -> String? {
        guard let root = sandbox.mappings("uid_map").first?["hostID"], root != account.user
        else { return nil }
        return "the node's services see the task as UID \(root), not \(account.user), until its "
            + "daemon has once stopped while no task ran"
    }
}

extension TaskSpec {
    /// The account that the container's root user maps to; `nil` unless the task uses the host's
    /// network and mounts no host files.
    package var rootAccount: UnixAccount? {
        options.network == .host && !usesHostFiles ? account : nil
    }
}
