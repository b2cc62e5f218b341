import Model

/// The environment variables by which ranks find each other; see `Docs/Reference/MPI.md`.
struct RankVariables {
    let rank: Rank
    /// The network interface that has the node's cluster address.
    let interface: NetworkInterface?

    private var roster: Roster { rank.hosts.roster }

    /// The `NAME=VALUE` variables to add for the rank; `spec` must already contain the variables
    /// from the image and from the user.
    func settings(for spec: TaskSpec) -> [String] {
        let given = Set(spec.environment.map { String($0.prefix { $0 != "=" }) })
        var all = own + torch + interfaces
        if let task = spec.owningTask { all.append("MAGPIE_TASK_ID=\(task)") }
        if rank.hasLauncher { all += launchers + openMPIInterfaces(unless: given) }
        // Divide the cores among the rank's processes, or each would start a thread per core.
        let processCount = rank.hasLauncher ? rank.slotCount : rank.gpuCount
        if processCount > 1, !spec.unnamedLimits.contains(.cpu), !given.contains("OMP_NUM_THREADS")
        {
            all.append("OMP_NUM_THREADS=\(max(1, rank.slotCount / processCount))")
        }
        return all
    }

    private var own: [String] {
        [
            "MAGPIE_RANK=\(rank.number)", "MAGPIE_NODES=\(roster.entries.count)",
            "MAGPIE_HOSTS=\(rank.hosts.addresses.joined(separator: ","))",
            "MAGPIE_HOSTNAMES=\(rank.hosts.names.joined(separator: ","))",
            "MAGPIE_PORT=\(roster.port)", "MAGPIE_FENCING_TOKEN=\(roster.token)",
        ]
    }

    private var torch: [String] {
        let (first, count) = (roster.entries[0].address, roster.entries.count)
        // Use the host name for IPv6, since programs append ":PORT" to this value.
        let master = first.ip.count == 4 ? first.host : rank.hosts.names[0]
        let shared = [
            "MASTER_ADDR=\(master)", "MASTER_PORT=\(roster.port)", "NODE_RANK=\(rank.number)",
        ]
        let torchrun = shared + ["NNODES=\(count)", "NPROC_PER_NODE=\(max(1, rank.gpuCount))"]
        // Omit RANK and WORLD_SIZE under a launcher, which numbers its processes itself.
        let process = rank.hasLauncher ? [] : ["RANK=\(rank.number)", "WORLD_SIZE=\(count)"]
        return shared + torchrun.map { "PET_\($0)" } + process
    }

    private var interfaces: [String] {
        guard let name = interface?.name else { return [] }
        // Without the second "=", NCCL takes the name as a prefix.
        return [
            "GLOO_SOCKET_IFNAME=\(name)", "TP_SOCKET_IFNAME=\(name)", "NCCL_SOCKET_IFNAME==\(name)",
            "UCX_NET_DEVICES=\(name)",
        ] + (Files.exists("/sys/class/net/\(name)/bridge") ? ["UCX_TCP_BRIDGE_ENABLE=y"] : [])
    }

    private var launchers: [String] {
        let (shell, hosts) = (RankFolder.Item.shell.path, RankFolder.Item.openMPIHosts.path)
        return [
            "MAGPIE_RSH=\(shell)", "MAGPIE_HOSTFILE=\(hosts)",
            "OMPI_MCA_orte_default_hostfile=\(hosts)", "OMPI_MCA_plm_rsh_agent=\(shell)",
            "OMPI_MCA_plm_rsh_no_tree_spawn=1",
            // Skip name resolution, or Open MPI treats nodes on the same machine as one.
            "OMPI_MCA_if_base_do_not_resolve=1",
            "PRTE_MCA_prte_default_hostfile=\(hosts)", "PRTE_MCA_plm_ssh_agent=\(shell)",
            "PRTE_MCA_plm_ssh_no_tree_spawn=1",
            "HYDRA_HOST_FILE=\(RankFolder.Item.mpichHosts.path)", "HYDRA_LAUNCHER=rsh",
            "HYDRA_LAUNCHER_EXEC=\(shell)",
            // Forward no variables, or rank 0's would overwrite those of the other ranks.
            "HYDRA_ENV=none",
            // Without this, Intel MPI ignores slot counts and fills the first host's cores.
            "I_MPI_PERHOST=\(rank.slotCount)",
        ]
    }

    /// Selects Open MPI's network interfaces, by subnet if possible.
    ///
    /// Open MPI uses rank 0's settings on all nodes, where interface names may differ. It also
    /// rejects an include list if an exclude list is set.
    private func openMPIInterfaces(unless given: Set<String>) -> [String] {
        guard let interface else { return [] }
        let isOneSubnet =
            interface.ip.count == 4
            && roster.entries.allSatisfy { interface.isInSubnet($0.address.ip) }
        return ["OMPI_MCA_btl_tcp", "OMPI_MCA_oob_tcp", "PRTE_MCA_prte"]
            .filter { !given.contains("\($0)_if_exclude") }
            .map { "\($0)_if_include=\(isOneSubnet ? interface.subnet : interface.name)" }
    }
}
