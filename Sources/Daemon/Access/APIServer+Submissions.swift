import Cluster
import ControlAPI
import Model

/// What a caller may ask of a new task.
extension APIServer {
    /// Applies the rules for every submission, retry and schedule, and returns the spec to store.
    ///
    /// The retry of a task that ran as a Unix user keeps that account, for every caller.
    func authorized(_ requested: TaskSpec) async throws -> TaskSpec {
        var spec = requested
        spec.submitter = caller.name
        try authorize(priority: spec.priority)
        guard caller.isRestricted else { return spec }
        if let capability = Capabilities.forbidden(spec.options, allowed: []).first {
            throw AccessDenied.forbidden(
                "the role user cannot add the capability \(capability), which reaches outside the "
                    + "container; remove --cap-add, or ask an administrator to run the task")
        }
        try await authorizeInputs(of: spec)
        let usesHostFiles = !spec.volumes.isEmpty || spec.rootfs.directoryPath != nil
        spec.account = usesHostFiles ? try await account(for: spec.options) : nil
        return spec
    }

    func authorize(priority: Int32) throws(AccessDenied) {
        guard priority <= 0 || caller.role == .admin else {
            throw AccessDenied.forbidden(
                "priority \(priority) requires the role admin, but \(caller.name) has the "
                    + "role \(caller.role.rawValue); use a priority of 0 or lower")
        }
    }

    /// Refuses a user an ID that another submitter's task has, or that a node may derive later.
    func authorize(newID id: TaskID) async throws {
        guard caller.isRestricted else { return }
        // Chunks of arrays and runs of schedules have predictable IDs of version 8.
        guard id.value.high >> 12 & 0xF == 7 else {
            throw InvalidInput("id: expected a version 7 UUID, got \(id)")
        }
        try await driver.read { $0.spec(of: id) }.map { try checkRepeat(of: id, $0) }
    }

    /// Refuses a user's repeat of another's task, in words that do not tell whether the specs match.
    func checkRepeat(of id: TaskID, _ stored: TaskSpec) throws(Refusal) {
        guard !caller.maySeeDetails(of: stored.submitter) else { return }
        throw Refusal(.conflict, "the ID \(id) already belongs to a different task")
    }

    private func authorizeInputs(of spec: TaskSpec) async throws {
        for tree in [spec.files?.inputs, spec.array?.entries].compactMap({ $0?.digest }) {
            guard try await mayUse(tree: tree) else { throw foreign(tree) }
        }
        for dependency in spec.dependencies where dependency.upload != nil {
            let parent = try await owned(task: "\(dependency.parent)")
            guard caller.owns(parent.owner) else { throw AccessDenied.notOwner(caller, of: parent) }
        }
    }

    /// The Unix account for a user's task that mounts a node's files.
    private func account(for options: ContainerOptions) async throws -> UnixAccount {
        let subject = "a task of the role user with --volume or --rootfs runs as its submitter"
        var found = caller.peer
        if found == nil { found = try await UserDatabase.account(named: caller.name) }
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
