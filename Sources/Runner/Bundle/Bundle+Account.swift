import Model

/// Keeps a task that must run as its submitter to what that user could reach on the node.
///
/// The runtime mounts and changes directory as root, which would skip the permissions on the way.
extension BundleWriter {
    /// Marks such a container's configuration, so that exec sessions keep its user.
    static let accountAnnotation = "magpie.account"

    /// The spec without capabilities, once the user is known to have access to its paths.
    ///
    /// Call it before an image has become a directory.
    func confined(_ spec: TaskSpec) throws(ContainerFailure) -> TaskSpec {
        guard let account = spec.account else { return spec }
        guard configuration.rootlessUser == nil, !spec.options.hasUserNamespace else {
            throw failure(account, "in a user namespace that would be another user")
        }
        try checkVolumes(spec.volumes.map(\.source), for: account)
        if let root = spec.rootfs.directoryPath, !RootTree("/", as: account).canList(root) {
            throw failure(
                account,
                "the root file system \(root) is not a directory that this user may read; check "
                    + "the path and its permissions")
        }
        var spec = spec
        spec.options.capabilitiesAdded = []
        spec.options.capabilitiesDropped = [Capabilities.all]
        return spec
    }

    /// Checks the volumes as they were resolved, and a working directory among the node's files.
    func checkAccount(of plan: ContainerPlan, isRootOnHost: Bool) throws(ContainerFailure) {
        guard let account = plan.spec.account else { return }
        try checkVolumes(plan.volumeSources, for: account)
        let directory = plan.spec.workingDirectory ?? "/"
        // What the root file system lacks is made in the task's own layer.
        let isInRoot = isRootOnHost && RootTree(plan.lower).entry(directory) != nil
        do {
            try plan.tree.checkAccountReaches(
                directory, ifIn: plan.volumeSources + (isInRoot ? [plan.lower] : []))
        } catch {
            throw failure(account, "\(error)")
        }
    }

    private func checkVolumes(_ sources: [String], for account: UnixAccount)
        throws(ContainerFailure)
    {
        let host = RootTree("/", as: account)
        guard let closed = sources.first(where: { host.entry($0) == nil }) else { return }
        throw failure(
            account,
            "the volume \(closed) does not exist on this node, or is closed to that user; check "
                + "the path and its permissions")
    }

    private func failure(_ account: UnixAccount, _ cause: String) -> ContainerFailure {
        ContainerFailure(code: 125, message: "cannot run as UID \(account.user): \(cause)")
    }
}

extension RootTree {
    /// Refuses a path in one of these host directories that root would have to create or enter.
    func checkAccountReaches(_ path: String, ifIn bases: [String]) throws(RunnerError) {
        guard let account, base(of: path).map(bases.contains) == true, entry(path) == nil else {
            return
        }
        throw RunnerError(
            "\(path) is in a directory of the node, and does not exist or is closed to UID "
                + "\(account.user); create it first, or choose another path")
    }
}
