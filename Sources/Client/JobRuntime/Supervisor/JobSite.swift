import Console
import ControlAPI
import Foundation
import Glibc
import Model
import OperatingSystem

/// The job whose container this process runs in, and access to the job's other nodes.
package struct JobSite: Sendable {
    /// The job's variables on this node, before its script has changed any.
    package private(set) var variables: Variables

    /// The job's state folder: private to the container, and out of reach of `rm *`.
    private static let folder = "/dev/shm/.slurm"
    private static let variablesFile = "\(folder)/variables"
    /// Where the supervisor listens, on the first node.
    static let socket = "\(folder)/socket"

    /// The path of the symlink that records the PID of an `srun` called from outside the job.
    static func entry(_ name: String) -> String { "\(folder)/entry-\(name)" }

    /// The job that this process runs in; `nil` outside a job.
    package static let current: JobSite? = {
        guard access(TaskClient.folder, F_OK) == 0,
            let file = try? Descriptor(reading: variablesFile)
        else { return nil }
        return JobSite(variables: Variables(block: file.read(upTo: .max)))
    }()

    var hosts: [String] {
        (variables["MAGPIE_HOSTNAMES"] ?? variables["MAGPIE_NODE_NAME"] ?? "").fields(
            separatedBy: ",")
    }
    /// This node's index in `hosts`.
    var node: Int { variables.number("MAGPIE_RANK") ?? 0 }
    var host: String { hosts[node] }
    /// The `SLURM_JOB_ID`.
    package var id: String { variables["SLURM_JOB_ID"] ?? "" }
    /// The job's CPUs per node.
    var cpus: Int { variables.number(.cpus) ?? 1 }
    var gpus: Int { variables.number(.gpus) ?? 0 }
    /// The job's memory per node; 0 if it requested none.
    var mebibytes: Int {
        [("NODE", 1), ("CPU", cpus), ("GPU", gpus)]
            .map { (variables.number("SLURM_MEM_PER_\($0)") ?? 0) * $1 }.max() ?? 0
    }

    /// Saves the job's variables for later processes; needs the container's original environment.
    static func prepare() throws -> JobSite {
        if let current { return current }
        mkdir(folder, 0o700)
        let site = try describingOwn()
        try write(site.variables.block, to: variablesFile)
        return site
    }

    /// Describes the job from this process's environment, adding the job's Slurm variables.
    static func describingOwn() throws -> JobSite {
        var site = JobSite(variables: .own)
        site.describeJob()
        if site.hosts.count > 1 { try site.describeNodes() }
        return site
    }

    /// The array member's name, such as `81234_7`; `nil` outside an array.
    package var memberName: String? {
        let parts = ["JOB", "TASK"].compactMap { variables["SLURM_ARRAY_\($0)_ID"] }
        return parts.count == 2 ? parts.joined(separator: "_") : nil
    }

    /// Whether a job ID that a user wrote means this job.
    package func isNamed(_ name: String) -> Bool { name == id || name == memberName }

    /// Starts a `JobProgram` on `host`.
    ///
    /// The returned link is connected to the program's standard input and, if `answers` is set, its
    /// standard output.
    func start(_ role: JobProgram.Role, on host: String, answers: Bool = true) throws -> (
        link: JobLink, process: Child
    ) {
        let (own, other) = try Descriptor.socketPair()
        var shell = JobProcess([
            variables["MAGPIE_RSH"] ?? "", host, "exec", TaskClient.supervisor, role.rawValue,
        ])
        shell.input = other
        if answers { shell.output = other } else { shell.group = .callers }
        return (JobLink(own), try shell.start())
    }

    func connectToSupervisor() throws -> JobLink {
        guard node == 0 else { return try start(.relay, on: "0").link }
        let socket = try Descriptor(
            Glibc.socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0), to: "make a socket")
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: Self.socket.utf8) }
        let result = withUnsafeBytes(of: address) {
            connect(
                socket.number, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self),
                socklen_t($0.count))
        }
        guard result == 0 else {
            throw ClientFailure(errno: errno, to: "reach the supervisor of job \(id)")
        }
        return JobLink(socket)
    }

    /// Sends a request to the supervisor.
    package func ask(_ request: JobMessage) throws {
        let link = try connectToSupervisor()
        link.send(request)
        if case .failed(let cause) = link.receive() { throw ClientFailure(cause) }
    }

    /// Writes a file atomically.
    static func write(_ bytes: [UInt8], to path: String, mode: mode_t = 0o600) throws {
        let draft = "\(path).\(getpid())"
        let file = try Descriptor(
            open(draft, O_WRONLY | O_CREAT | O_TRUNC, mode), to: "write \(path)")
        guard file.write(bytes), rename(draft, path) == 0 else {
            throw ClientFailure(errno: errno, to: "write \(path)")
        }
    }

    /// Sets the variables that depend on the node, or on the task's ID.
    private mutating func describeJob() {
        for setting in JobSetting.forSupervisor { variables[setting] = nil }
        let array = variables["MAGPIE_ARRAY_ID"]
        var number = JobNumber.of(array ?? variables["MAGPIE_TASK_ID"] ?? "")
        if array != nil, let index = variables.number("MAGPIE_ARRAY_INDEX") {
            variables.setSlurm("ARRAY_JOB_ID", to: number)
            variables.setSlurm("ARRAY_TASK_ID", to: index)
            let last = variables.number("SLURM_ARRAY_TASK_MAX").map { UInt32($0) }
            number = JobNumber.of(member: UInt32(index), in: number, last: last)
        }
        variables.setSlurm("JOB_ID", "JOBID", to: number)
        variables.setSlurm("JOB_UID", to: getuid())
        variables.setSlurm("JOB_GID", to: getgid())
        variables.setSlurm("JOB_NODELIST", "NODELIST", to: hosts.joined(separator: ","))
        variables.setSlurm("NODEID", to: node)
        if gpus > 0 {
            // The container has only the job's GPUs anyway, but scripts read these variables to
            // count the GPUs.
            let list = (0..<gpus).map(String.init).joined(separator: ",")
            variables.setSlurm("JOB_GPUS", to: list)
            variables["CUDA_VISIBLE_DEVICES"] = variables["CUDA_VISIBLE_DEVICES"] ?? list
        }
        for name in ["SLURMD_NODENAME", "HOSTNAME"] { variables[name] = host }
        variables["PWD"] = FileManager.default.currentDirectoryPath
        if LocalPath(variables["TMPDIR"] ?? "").type != S_IFDIR { variables["TMPDIR"] = "/tmp" }
    }

    /// Configures `mpirun` to use the job's slots and the script's variables.
    private mutating func describeNodes() throws {
        let slots = (variables.number("SLURM_NTASKS") ?? hosts.count).shares(among: hosts.count)
        let shell = variables["MAGPIE_RSH"] ?? ""
        var replacements = [shell: "\(TaskClient.slurmCommands)/\(JobProgram.shellName)"]
        for (name, separator) in [("hostfile", " slots="), ("machinefile", ":")] {
            let lines = zip(hosts, slots).map { "\($0)\(separator)\($1)\n" }
            try Self.write(Array(lines.joined().utf8), to: "\(Self.folder)/\(name)")
            replacements["\(LocalPath(shell).parent.path)/\(name)"] = "\(Self.folder)/\(name)"
        }
        for name in variables.values.keys where name != "MAGPIE_RSH" {
            if let new = variables[name].flatMap({ replacements[$0] }) { variables[name] = new }
        }
        for name in ["OMPI_MCA_plm", "OMPI_MCA_ras", "PRTE_MCA_plm", "PRTE_MCA_ras"] {
            variables[name] = variables[name] ?? "^slurm"
        }
    }
}
