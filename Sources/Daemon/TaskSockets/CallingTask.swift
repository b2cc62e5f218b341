import Model
import Runner

/// A task that calls the API; its requests may reach only host files that it already mounts.
struct CallingTask: Sendable {
    /// The calling task's ID as users see it: a chunk has its array's ID, and a rank its task's ID.
    let id: TaskID
    let spec: TaskSpec

    /// Whether the task mounts a shared folder writable, at its host path.
    func shares(_ folder: String) -> Bool {
        spec.volumes.contains(VolumeMount(source: folder, target: folder, isReadOnly: false))
    }

    /// Checks that `child`, which the calling task submits, asks for no more access than the caller
    /// has.
    ///
    /// If `child` mounts host files, it gets the calling task's Unix account.
    func confine(_ child: inout TaskSpec) throws(AccessDenied) {
        child.account = child.usesHostFiles ? spec.account : nil
        try authorize(reaching: child)
    }

    /// Throws if `other`, which the calling task wants to submit or exec into, has more access to
    /// host files than the calling task.
    func authorize(reaching other: TaskSpec) throws(AccessDenied) {
        guard other.usesHostFiles, let excess = excess(of: other) else { return }
        throw AccessDenied.beyondTask(excess)
    }

    private func excess(of other: TaskSpec) -> String? {
        // Match paths exactly: a subpath may be a symlink that the task made.
        let foreign = other.volumes.first { volume in
            !spec.volumes.contains {
                $0.source.utf8.elementsEqual(volume.source.utf8)
                    && (volume.isReadOnly || !$0.isReadOnly)
            }
        }
        if let foreign {
            return "the \(foreign.isReadOnly ? "" : "writable ")volume \(foreign.source)"
        }
        if let root = other.rootfs.directoryPath,
            spec.rootfs.directoryPath?.utf8.elementsEqual(root.utf8) != true
        {
            return "the root file system \(root)"
        }
        return hasRights(of: other) ? nil : "another user or more capabilities on a node's files"
    }

    private func hasRights(of other: TaskSpec) -> Bool {
        guard spec.account == nil, other.account == nil else {
            return spec.account == other.account
        }
        let (own, wanted) = (spec.options, other.options)
        // Compare users only if both tasks have the same image, since the image defines the user
        // names and the default user.
        let isRoot = own.user == nil && spec.rootfs == .host
        return (isRoot || own.user == wanted.user && spec.rootfs == other.rootfs)
            && (wanted.hasUserNamespace || !own.hasUserNamespace)
            && Set(wanted.capabilitiesAdded).isSubset(of: own.capabilitiesAdded)
            && Capabilities.effective(wanted).isSubset(of: Capabilities.effective(own))
    }
}

extension AccessDenied {
    /// The error for a task that tries to reach a more privileged task.
    static func beyondTask(_ excess: String) -> AccessDenied {
        .forbidden(
            "a task cannot submit or enter one that has \(excess), since it lacks that itself; give "
                + "both the same, or use a client outside the task")
    }
}
