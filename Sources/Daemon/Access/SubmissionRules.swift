import Cluster
import ControlAPI
import Model
import Runner

/// The defaults and permission checks for new tasks.
struct SubmissionRules: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let files: FileAccess

    private static let nobody = UnixAccount(user: TaskSpec.nobodyID, group: TaskSpec.nobodyID)

    init(_ driver: NodeDriver, _ finder: TaskFinder, _ files: FileAccess) {
        (self.driver, self.finder, self.files) = (driver, finder, files)
    }

    /// Converts a new task or schedule to a spec, with this node's default network and partition
    /// policy.
    ///
    /// A resent request keeps the policy of the stored task with this `id`.
    func spec(of view: SpecView, id: String?) async throws -> (spec: TaskSpec, notices: [String]) {
        let requested = try view.spec()
        return try await driver.read { node in
            var (spec, notices) = (requested, [String]())
            spec.isStrict = true
            if view.container.network == nil, spec.ranks == nil {
                spec.options.network = node.configuration.defaultNetwork
            }
            notices += Self.settleOutputs(of: &spec)
            guard view.onPartition == nil, spec.patience == nil else {
                return (spec, notices + Self.warnings(aboutPausing: spec, on: node))
            }
            if let stored = id.flatMap({ TaskID($0) }).flatMap(node.spec) {
                spec.onPartition = stored.onPartition
            } else {
                let policy = node.configuration.defaultOnPartition
                spec.onPartition = policy == .wait && spec.ranks != nil ? .pause : policy
            }
            return (spec, notices)
        }
    }

    private static func settleOutputs(of spec: inout TaskSpec) -> [String] {
        guard spec.checkpointsOutputs, spec.ranks != nil else { return [] }
        spec.checkpointsOutputs = false
        return [
            "a new attempt will have only the checkpoint folders: checkpoint_outputs does not "
                + "apply to ranks"
        ]
    }

    private static func warnings(aboutPausing spec: TaskSpec, on node: Node) -> [String] {
        guard spec.onPartition == .pause, let name = node.nodeWithoutFreezer(for: spec) else {
            return []
        }
        return [
            "node \(name) may take the task, and cannot pause it without the cgroup freezer: "
                + "there an outage would kill it"
        ]
    }

    /// Applies the access rules to a submission, retry or schedule, and returns the spec to store.
    ///
    /// A retry keeps the original task's Unix account, if any, no matter who requests the retry.
    func authorized(_ requested: TaskSpec, for caller: Caller) async throws -> TaskSpec {
        var spec = requested
        (spec.submitter, spec.submittingTask) = (caller.name, caller.task?.id)
        spec.hasTrustedSubmitter =
            spec.options.hasClient
            && (caller.task?.spec.hasTrustedSubmitter ?? !caller.isRestricted)
        try caller.authorize(priority: spec.priority)
        if caller.isRestricted { try await restrict(&spec, for: caller) }
        if caller.role == .submit, spec.account == nil, try await mayReachSharedFolder(spec) {
            spec.account = try await account(of: caller, for: spec.options)
        }
        spec.sketches = try await driver.sketches(for: spec)
        return spec
    }

    /// Applies the restrictions on submissions by callers with the role `user`.
    private func restrict(_ spec: inout TaskSpec, for caller: Caller) async throws {
        if let capability = Capabilities.forbidden(spec.options, allowed: []).first {
            throw AccessDenied.forbidden(
                "the role user cannot add the capability \(capability), which reaches outside the "
                    + "container; remove --cap-add, or ask an administrator to run the task")
        }
        try await authorizeInputs(of: spec, for: caller)
        spec.accountName = nil
        if let task = caller.task {
            try task.confine(&spec)
            // An admin's task has no Unix account, so the tasks that it submits get none either.
            if spec.usesHostFiles, spec.account == nil { return }
        }
        if spec.usesHostFiles {
            spec.account = try await account(of: caller, for: spec.options)
        } else {
            spec.account = spec.options.network == .host ? try await networkUser(caller) : nil
        }
    }

    /// The Unix account that a user's task runs as on the host network.
    private func networkUser(_ caller: Caller) async throws -> UnixAccount? {
        if let parent = caller.task?.spec, parent.hasTrustedSubmitter, parent.account == nil {
            // An admin's host-network task passes its rights to the tasks that it submits.
            if parent.options.network == .host { return nil }
            // Rootless nodes cannot switch accounts, and have no root rights to leak.
            if try await driver.read({ $0.isHostNetworkRootless }) { return nil }
        }
        guard let own = try await caller.unixAccount(), own.user != 0 else { return Self.nobody }
        return UnixAccount(user: own.user, group: own.group)
    }

    /// Refuses a head job's exec session in a more privileged task; `id` is that task's full ID.
    func authorize(entering id: String, by caller: Caller) async throws {
        guard let task = caller.task else { return }
        let target = try await finder.resolve(MemberID(id)?.array ?? id)
        guard let spec = try await driver.read({ $0.spec(of: target) }) else {
            throw Refusal.removed(target)
        }
        try task.authorize(reaching: spec)
        guard spec.options.network == .host, !spec.usesHostFiles, spec.account == nil,
            try await networkUser(caller) != nil
        else { return }
        throw AccessDenied.beyondTask("root's rights on the host network")
    }

    /// The ID that a client chose for a new task, if it did.
    func chosenID(_ text: String?, by caller: Caller) async throws -> TaskID? {
        guard let text else { return nil }
        guard let id = TaskID(text) else {
            throw InvalidInput("id: expected a version 7 UUID, got \(text)")
        }
        try await authorize(newID: id, by: caller)
        return id
    }

    /// Rejects a task ID chosen by a user if another submitter uses it, or if a node could generate
    /// it.
    func authorize(newID id: TaskID, by caller: Caller) async throws {
        guard caller.isRestricted else { return }
        // Require UUIDv7: nodes give chunks and scheduled runs predictable version 8 IDs.
        guard id.value.high >> 12 & 0xF == 7 else {
            throw InvalidInput("id: expected a version 7 UUID, got \(id)")
        }
        try await driver.read { $0.spec(of: id) }.map { try caller.checkRepeat(of: id, $0) }
    }

    private func authorizeInputs(of spec: TaskSpec, for caller: Caller) async throws {
        for tree in spec.uploads.map(\.digest) {
            try await files.authorize(tree: tree, for: caller)
        }
        for dependency in spec.dependencies where dependency.upload != nil {
            let parent = try await finder.owned("\(dependency.parent)")
            guard caller.owns(parent.owner) else { throw AccessDenied.notOwner(caller, of: parent) }
        }
    }

    /// Whether a task mounts any host path while some node has a shared folder.
    ///
    /// Every host path counts, since an earlier task may have turned it into a symlink to a shared
    /// folder.
    private func mayReachSharedFolder(_ spec: TaskSpec) async throws -> Bool {
        guard spec.usesHostFiles else { return false }
        let labels = try await driver.read { $0.nodes(at: NodeDriver.now).flatMap(\.labels) }
        return !SharedFolder.paths(in: labels).isEmpty
    }

    /// The Unix account for a task that mounts a node's files.
    private func account(of caller: Caller, for options: ContainerOptions) async throws
        -> UnixAccount
    {
        let subject =
            caller.isRestricted
            ? "a task of the role user with --volume or --rootfs runs as its submitter"
            : "in a cluster with --shared-dir, a task with --volume or --rootfs runs as its submitter"
        let found = try await caller.unixAccount()
        guard let account = found, account.user != 0 else {
            throw AccessDenied.forbidden(
                "\(subject), but \(caller.name) "
                    + (found == nil ? "has no Unix account on this node" : "is root")
                    + "; send the files with --upload, or use a token that is named after your "
                    + "Unix user")
        }
        let own = [caller.name, "\(account.user)", "\(account.user):\(account.group)"]
        let conflict: String? =
            if let user = options.user, !own.contains(user) {
                "--user \(user)"
            } else if !options.capabilitiesAdded.isEmpty {
                "--cap-add"
            } else {
                options.hasUserNamespace ? "--userns" : nil
            }
        guard let conflict else { return account }
        throw AccessDenied.forbidden(
            "\(subject), \(caller.name) (UID \(account.user)), without capabilities; remove "
                + conflict)
    }
}

extension Caller {
    /// The account of the socket's peer, or of the Unix user with the token's name.
    fileprivate func unixAccount() async throws -> UnixAccount? {
        if let peer { peer } else { try await UserDatabase.account(named: name) }
    }

    func authorize(priority: Int32) throws(AccessDenied) {
        guard priority <= 0 || runsQueue else {
            throw AccessDenied.forbidden(
                "priority \(priority) requires the role admin, but \(name) has the "
                    + "role \(role.rawValue); use a priority of 0 or lower")
        }
    }

    /// Refuses a user who reuses another submitter's task ID, without revealing whether the specs
    /// match.
    func checkRepeat(of id: TaskID, _ stored: TaskSpec) throws(Refusal) {
        guard !maySeeDetails(of: stored.submitter) else { return }
        throw Refusal(.conflict, "the ID \(id) already belongs to a different task")
    }
}
