import Glibc
import Model

/// The launchers (such as torchrun or mpirun) and their workers found in a container.
struct Launch {
    /// The topmost processes with a worker's environment variable, such as `PMI_RANK`.
    private(set) var workers: Set<pid_t> = []
    /// Worker processes whose parents have died.
    private(set) var orphans: Set<pid_t> = []
    /// The processes that have started the workers.
    private(set) var launchers: Set<pid_t> = []
    /// Whether a launcher was found; its process name is enough, since a scan may miss short-lived
    /// workers.
    private(set) var hasLauncher = false

    private static let variables = ["TORCHELASTIC_RUN_ID", "OMPI_COMM_WORLD_RANK", "PMI_RANK"]
    private static let names = [
        "mpirun", "mpiexec", "orterun", "prterun", "torchrun", "pt_elastic",
    ]
    /// MPICH and Intel MPI put proxies between the launcher and its workers.
    private static let proxyPrefix = "hydra_"

    /// Finds a container's launcher and worker processes in `/proc`, except those that `client
    /// exec` started; blocks the thread.
    ///
    /// The workers in `known` remain workers even if their environment is unreadable, as during
    /// exit or exec. Otherwise their children would be mistaken for workers.
    init(in paths: ContainerPaths, _ processes: ContainerProcesses, known: Set<pid_t> = []) {
        let parent = paths.parent
        let living = processes.all(of: paths).filter { $0 != parent }
            .compactMap { ContainerProcess($0) }.filter(\.isAlive)
        let byID = Dictionary(living.map { ($0.id, $0) }) { first, _ in first }
        var children = Dictionary(grouping: living, by: \.parent)
        var pending = living.filter { byID[$0.parent] == nil }
        let program = paths.program
        while let process = pending.popLast() {
            // Skip a Slurm job's supervisor: it signals the tasks of its steps itself.
            if process.name == TaskClient.supervisorName, process.id != program { continue }
            let found = process.variables(among: Self.variables + [ExecSession.mark])
            if found.isEmpty, !known.contains(process.id) {
                hasLauncher = hasLauncher || Self.names.contains(where: process.name.hasPrefix)
                pending += children.removeValue(forKey: process.id) ?? []
            } else if found.contains(ExecSession.mark) || process.id == program {
                continue
            } else if var launcher = byID[process.parent] {
                workers.insert(process.id)
                hasLauncher = true
                while launchers.insert(launcher.id).inserted,
                    launcher.name.hasPrefix(Self.proxyPrefix), let above = byID[launcher.parent]
                {
                    launcher = above
                }
            } else {
                orphans.insert(process.id)
            }
        }
    }
}
