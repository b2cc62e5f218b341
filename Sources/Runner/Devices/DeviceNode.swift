import Glibc

/// A device node from a CDI spec, with missing or wrong fields taken from the host's device file.
struct DeviceNode: Sendable {
    /// The device node as the CDI spec describes it.
    let description: OCIConfiguration.Device
    /// The device node's path on the host, with symlinks resolved.
    let hostPath: String
    /// The device cgroup's access rights, a subset of `rwm`.
    let permissions: String
    /// A message, set if the device's major and minor numbers in its CDI spec differ from those on
    /// the host.
    private(set) var discrepancy: String?

    /// The major number of `/dev/null` and its like, which every container has anyway.
    private static let memoryMajor: UInt32 = 1

    /// Resolves a CDI device node, using the host's major and minor numbers, which vary by boot.
    ///
    /// - Throws: `RunnerError` if the host lacks the device node; the numbers in the CDI spec could
    ///   then belong to another device.
    init(_ node: CDISpec.Node) throws(RunnerError) {
        hostPath = Files.realPath(node.hostPath)
        permissions = node.permissions
        var status = stat()
        let exists = stat(hostPath, &status) == 0
        let hostType =
            exists ? [S_IFCHR: "c", S_IFBLK: "b", S_IFIFO: "p"][status.st_mode & S_IFMT] : nil
        var type = node.type == "u" ? "c" : node.type ?? hostType ?? "c"
        var numbers = (major: node.major ?? 0, minor: node.minor ?? 0)
        let written = "\(type) \(numbers.major):\(numbers.minor)"
        if type != "p" {
            let hasNumbers = numbers.major != 0
            guard let hostType, hostType != "p", hasNumbers || hostType == type else {
                throw RunnerError(
                    "\(node.hostPath) \(exists ? "is not such a device node" : "does not exist")")
            }
            // Split the device ID as glibc's major(3) and minor(3) macros do.
            let id = UInt64(status.st_rdev)
            numbers = (UInt32(id >> 8 & 0xFFF), UInt32(id & 0xFF | id >> 12 & 0xFF_FF00))
            type = hostType
            let real = "\(type) \(numbers.major):\(numbers.minor)"
            if hasNumbers, real != written {
                discrepancy =
                    "\(node.hostPath) is \(real) on this host, not \(written); tasks get the "
                    + "host's device"
            }
        }
        description = OCIConfiguration.Device(
            path: node.path, type: type, major: numbers.major, minor: numbers.minor,
            fileMode: (node.fileMode ?? (hostType == nil ? 0o666 : status.st_mode)) & 0o777,
            uid: node.uid, gid: node.gid ?? (hostType == nil ? nil : status.st_gid))
    }

    /// The device node to create in a container, owned by `user` if that user would lack access.
    ///
    /// Adding the user to the device's group instead would expose that group's files in volumes.
    func description(for user: ProcessUser) -> OCIConfiguration.Device {
        var device = description
        device.gid = device.gid ?? user.group
        let isInGroup = ([user.group] + user.otherGroups).contains { $0 == device.gid }
        let isOpen = device.fileMode >> (isInGroup ? 3 : 0) & 0o6 == 0o6
        if device.uid == nil || !isOpen { device.uid = user.user }
        return device
    }

    /// The group that a non-owner must belong to in order to open the device; `nil` if none
    /// applies.
    var openingGroup: UInt32? {
        description.fileMode & 0o066 == 0o060 && description.gid != 0 ? description.gid : nil
    }

    /// A key that identifies the device, whatever its name.
    ///
    /// Pipes and fake GPUs made from `/dev/null` share device numbers, so their keys include the
    /// path.
    var identity: String {
        let numbers = "\(description.type) \(description.major):\(description.minor)"
        guard description.type == "p" || description.major == Self.memoryMajor else {
            return numbers
        }
        return "\(numbers) \(hostPath) \(description.path)"
    }
}
