import Glibc

/// A device node of a CDI spec, completed from the host's file.
struct DeviceNode: Sendable {
    /// The node as a runtime creates it; without a UID it belongs to the task's user.
    let description: OCIConfiguration.Device
    /// The host's file, without links.
    let hostPath: String
    /// What the device cgroup allows: some of `rwm`.
    let permissions: String

    /// The major number of `/dev/null` and its like, which every container has anyway.
    private static let memoryMajor: UInt32 = 1

    /// - Throws: `RunnerError` when neither the spec nor the host has the device's numbers.
    init(_ node: CDISpec.Node) throws(RunnerError) {
        hostPath = Files.realPath(node.hostPath)
        permissions = node.permissions
        var status = stat()
        let exists = stat(hostPath, &status) == 0
        let hostType =
            exists ? [S_IFCHR: "c", S_IFBLK: "b", S_IFIFO: "p"][status.st_mode & S_IFMT] : nil
        let type = node.type == "u" ? "c" : node.type ?? hostType ?? "c"
        var numbers = (major: node.major ?? 0, minor: node.minor ?? 0)
        if numbers.major == 0, type != "p" {
            guard hostType == type else {
                throw RunnerError(
                    "\(node.hostPath) \(exists ? "is not such a device node" : "does not exist")")
            }
            // Source: major(3) and minor(3) of glibc, which are macros.
            let id = UInt64(status.st_rdev)
            numbers = (UInt32(id >> 8 & 0xFFF), UInt32(id & 0xFF | id >> 12 & 0xFF_FF00))
        }
        description = OCIConfiguration.Device(
            path: node.path, type: type, major: numbers.major, minor: numbers.minor,
            fileMode: (node.fileMode ?? (hostType == nil ? 0o666 : status.st_mode)) & 0o777,
            uid: node.uid, gid: node.gid ?? (hostType == nil ? nil : status.st_gid))
    }

    /// What is the same for all names of the device, and differs between devices.
    ///
    /// Numbers don't tell pipes apart, nor stand-ins for GPUs that are made from `/dev/null`.
    var identity: String {
        let numbers = "\(description.type) \(description.major):\(description.minor)"
        guard description.type == "p" || description.major == Self.memoryMajor else {
            return numbers
        }
        return "\(numbers) \(hostPath) \(description.path)"
    }
}
