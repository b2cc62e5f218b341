import Model

/// The rank that a container runs.
struct Rank {
    let number: Int
    let hasLauncher: Bool
    let hosts: RankHosts
    /// The rank's `--cpus`, rounded up.
    let slotCount: Int
    let gpuCount: Int

    /// Describes the spec's rank; `nil` for a task without `--nodes`.
    init?(_ spec: TaskSpec) {
        guard let ranks = spec.ranks, let roster = ranks.roster,
            roster.entries.indices.contains(ranks.number)
        else { return nil }
        (number, hasLauncher, hosts) = (ranks.number, ranks.hasLauncher, RankHosts(roster))
        slotCount = max(1, (Int(spec.resources.cpuMillis) + 999) / 1_000)
        gpuCount = Int(spec.resources.counts[ResourceCounts.gpu])
    }

    /// Whether the rank runs no command of its own, and only hosts the processes that rank 0's
    /// launcher (such as `mpirun`) starts.
    var isIdle: Bool { hasLauncher && number > 0 }

    /// Sets the rank's host name and environment variables in `spec`; they override variables from
    /// the image, but not those in `user`.
    func describe(in spec: inout TaskSpec, below user: [String], _ notes: inout [String]) {
        let address = hosts.roster.entries[number].address
        let interface = NetworkInterface.holding(address.ip)
        if interface == nil {
            notes.append(
                "no network interface has the node's address \(address.host), so MPI, Gloo and "
                    + "NCCL choose their own")
        }
        let settings = RankVariables(rank: self, interface: interface).settings(for: spec)
        spec.options.hostname = hosts.names[number]
        spec.environment = BundleWriter.merge(spec.environment, settings + user)
    }
}
