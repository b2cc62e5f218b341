import Glibc
import Model

/// The file from which a timer inside a container reads the time limit in force.
struct TimeLimitFile {
    private let path: String

    /// The digits of the number; a fixed width lets one write replace it whole.
    private static let width = 20

    init(_ paths: ContainerPaths) {
        path = "\(paths.bundle)/time-limit"
    }

    /// Whether the container has the file; one from release 0.6.0 does not.
    var exists: Bool { Files.exists(path) }

    /// Creates the file, and returns a plan that mounts it.
    func stage(_ plan: ContainerPlan) throws -> ContainerPlan {
        try Files.write(Self.bytes(of: plan.spec.timeLimit), to: path)
        guard chmod(path, 0o644) == 0 else { throw Files.failure("set the mode of", path) }
        var plan = plan
        plan.mountOwn(Files.realPath(path), at: TaskSpec.timeLimitFile)
        return plan
    }

    /// Replaces the limit in place, since the container has this very file mounted.
    func set(_ limit: Duration?) {
        _ = Descriptor(path: path, O_WRONLY)?.write(Self.bytes(of: limit))
    }

    private static func bytes(of limit: Duration?) -> [UInt8] {
        let digits = "\(limit.map { max($0.nanoseconds / 1_000_000, 1) } ?? 0)"
        return Array((String(repeating: "0", count: width - digits.count) + digits).utf8)
    }
}
