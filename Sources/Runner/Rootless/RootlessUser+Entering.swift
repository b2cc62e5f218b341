import Glibc
import Model

extension RootlessUser {
    /// Whether all of these users and groups are somebody here.
    func has(_ user: ProcessUser) -> Bool {
        users.contains(user.user)
            && ([user.group] + user.otherGroups).allSatisfy { groups.contains($0) }
    }

    // MARK: Entering

    /// Goes on as root of a user namespace of one's own: the program begins anew, as the same process.
    ///
    /// Returns at once for root, and for who is in already.
    ///
    /// - Parameters:
    ///   - dataDirectory: The node's; it exists.
    ///   - arguments: Those of the program, without its name.
    /// - Throws: `RunnerError` that says why this machine lets no ordinary user make containers.
    package static func enter(
        for dataDirectory: String, arguments: [String]
    ) throws(RunnerError) {
        guard geteuid() != 0 else { return }
        let launcher = try Programs.own("magpie-launch")
        let run = RunnerConfiguration.rootlessRunDirectory(for: dataDirectory)
        try Files.makeDirectory(run)
        let entrance = RootlessSetup.arguments()
        try probe(launcher, entrance, in: run)
        DelegatedGroup.enter()
        setenv(variable, "\(geteuid())", 1)
        let words =
            [launcher] + joining(run) + entrance
            + ["--", Files.realPath("/proc/self/exe")] + arguments
        throw Invocation(words).replaceCaller()
    }

    /// Makes a namespace and an overlay, as each task will have one, and drops both.
    static func probe(
        _ launcher: String, _ entrance: [String], in directory: String
    ) throws(RunnerError) {
        let place = "\(directory)/probe"
        defer { Files.remove(place) }
        for name in ["lower", "upper", "work", "target"] {
            try Files.makeDirectory("\(place)/\(name)")
        }
        let overlay =
            ["--user-attributes", "--overlay"]
            + ["lower", "upper", "work", "target"].map { "\(place)/\($0)" }
        let result = try Programs.run(launcher, entrance + overlay + ["--", "/bin/true"])
        guard result.code != 0 else { return }
        throw RunnerError(
            "cannot run rootless containers on this machine: "
                + RootlessSetup.explain(result.output, launcher: launcher, Files.text))
    }

    /// Where the inode of the namespace stands in which a node's containers are.
    static func mark(in run: String) -> String { "\(run)/users" }

    /// The namespace of containers that an earlier daemon has left running.
    ///
    /// A bundle whose removal was cut short is no container, and a zombie, which has its namespace until
    /// it is reaped, does not run: for their sake nobody keeps users that are his no more.
    static func joining(_ run: String) -> [String] {
        guard let inode: UInt64 = Files.number(mark(in: run)) else { return [] }
        for name in Files.names(in: "\(run)/bundles")
        where ContainerID(name) != nil && !Files.exists("\(run)/exits/\(name)") {
            for file in ["sandbox", "conmon.pid"] {
                let text = Files.text("\(run)/bundles/\(name)/\(file)") ?? ""
                guard let process = text.split(separator: " ").first.flatMap({ pid_t($0) }),
                    ProcessUsage(process) != nil
                else { continue }
                if Sandbox.namespace("user", of: process) == inode {
                    return ["--join", "\(process)", "\(inode)"]
                }
            }
        }
        return []
    }

    /// Notes in which namespace the node's containers will be.
    static func leaveMark(in run: String) throws(RunnerError) {
        guard let inode = Sandbox.namespace("user", of: "self") else {
            throw Files.failure("stat", "/proc/self/ns/user")
        }
        try Files.write(text: "\(inode)", to: mark(in: run))
    }
}
