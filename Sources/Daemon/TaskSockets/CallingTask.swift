import Model
import Runner

/// A task that uses the API; it reaches no files of a node but those that it has itself.
struct CallingTask: Sendable {
    /// The ID under which it is listed.
    let id: TaskID
    let spec: TaskSpec

    /// Whether it has a shared folder as a login shell would.
    func shares(_ folder: String) -> Bool {
        spec.volumes.contains(VolumeMount(source: folder, target: folder, isReadOnly: false))
    }

    /// Gives a new task that mounts a node's files this one's account, or refuses it.
    func confine(_ child: inout TaskSpec) throws(AccessDenied) {
        child.account = child.usesHostFiles ? spec.account : nil
        try authorize(reaching: child)
    }

    /// Refuses to submit or enter a task that has more of a node's files than this one.
    func authorize(reaching other: TaskSpec) throws(AccessDenied) {
        guard other.usesHostFiles, let excess = excess(of: other) else { return }
        throw AccessDenied.beyondTask(excess)
    }

    private func excess(of other: TaskSpec) -> String? {
        // Not a path below its own: that may be a link that the task has made.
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
        // Without a name the image chooses the user, and the image says who has a name.
        let isRoot = own.user == nil && spec.rootfs == .host
        return (isRoot || own.user == wanted.user && spec.rootfs == other.rootfs)
            && (wanted.hasUserNamespace || !own.hasUserNamespace)
            && Set(wanted.capabilitiesAdded).isSubset(of: own.capabilitiesAdded)
            && Capabilities.effective(wanted).isSubset(of: Capabilities.effective(own))
    }
}

extension AccessDenied {
    /// A task has asked for another that has more than itself.
    static func beyondTask(_ excess: String) -> AccessDenied {
        .forbidden(
            "a task cannot submit or enter one that has \(excess), since it lacks that itself; give "
                + "both the same, or use a client outside the task")
    }
}
