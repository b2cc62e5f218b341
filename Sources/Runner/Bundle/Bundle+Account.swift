import Model

/// Checks that a task which runs as its submitter uses only node paths that the submitter can
/// access.
///
/// The OCI runtime does not enforce this, since it mounts and changes directory as root.
extension BundleWriter {
    /// Marks a container that runs as its submitter, so that exec sessions keep that user.
    static let accountAnnotation = "magpie.account"

    /// Checks that the task's account can access the spec's paths, and drops all capabilities.
    ///
    /// Call this before the spec's image is resolved to a directory.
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

    /// Checks the user's access to the resolved volumes, and to a working directory on the host.
    func checkAccount(of plan: ContainerPlan, isRootOnHost: Bool) throws(ContainerFailure) {
        guard let account = plan.spec.account else { return }
        try checkVolumes(plan.volumeSources, for: account)
        let directory = plan.spec.workingDirectory ?? "/"
        // A working directory that the root file system lacks will be created, so needs no check.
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
        var missing = failure(
            account,
            "the volume \(closed) does not exist on this node, or is closed to that user; check "
                + "the path and its permissions")
        missing.isVolumeMissing = true
        throw missing
    }

    private func failure(_ account: UnixAccount, _ cause: String) -> ContainerFailure {
        ContainerFailure(code: 125, message: "cannot run as UID \(account.user): \(cause)")
    }
}

extension RootTree {
    /// Throws if `path` is under one of `bases`, and is missing or inaccessible to the task's user.
    func checkAccountReaches(_ path: String, ifIn bases: [String]) throws(RunnerError) {
        guard let account, base(of: path).map(bases.contains) == true, entry(path) == nil else {
            return
        }
        throw RunnerError(
            "\(path) is in a directory of the node, and does not exist or is closed to UID "
                + "\(account.user); create it first, or choose another path")
    }
}
