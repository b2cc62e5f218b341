import Model
import Testing

@testable import Runner

/// The host names and variables that a rank derives from its roster.
@Suite struct RankSettingTests {
    private func roster(_ names: [String]) -> Roster {
        var roster = Roster(token: .zero)
        roster.entries = names.enumerated().map {
            Roster.Entry(
                token: .zero, node: NodeID(Wide128(high: 0, low: UInt64($0))), name: $1,
                address: PeerAddress(ip: [10, 0, UInt8($0), 1], port: 1))
        }
        return roster
    }

    private func settings(hasLauncher: Bool, mask: [UInt8], given: [String] = []) throws -> Set<
        String
    > {
        var spec = TaskSpec(command: ["true"])
        spec.ranks = RankSpec(count: 2, hasLauncher: hasLauncher)
        spec.ranks?.roster = roster(["a", "b"])
        (spec.environment, spec.unnamedLimits) = (given, [])
        spec.resources.cpuMillis = 8_000
        spec.resources.counts[ResourceCounts.gpu] = 2
        let interface = NetworkInterface(name: "eth1", ip: [10, 0, 0, 1], mask: mask)
        let rank = try #require(Rank(spec))
        return Set(RankVariables(rank: rank, interface: interface).settings(for: spec))
    }

    @Test(arguments: ["A.other", "my node", "7", "localhost", "é", ""])
    func `one unusable hostname gives all ranks numbered names`(name: String) {
        #expect(RankHosts(roster(["a.lab", name])).names == ["rank0", "rank1"])
    }

    @Test func `a rank's name has only its real address`() {
        let own = "127.0.0.1 localhost # a\n127.0.1.1\ta.lab A\n10.9.9.9 b\n"
        let file = RankHosts(roster(["a.lab", "b"])).hostsFile(from: Array(own.utf8))
        #expect(
            String(decoding: file, as: UTF8.self)
                == "10.0.0.1\ta\n10.0.1.1\tb\n127.0.0.1\tlocalhost\n127.0.1.1\ta.lab\n")
    }

    @Test func `an address that two ranks share names neither`() {
        var roster = roster(["a", "b"])
        roster.entries[1].address.ip = [10, 0, 0, 1]
        #expect(["10.0.0.1", "B", "-1"].map(RankHosts(roster).rank) == [nil, 1, nil])
    }

    @Test func `torchrun starts a process for each GPU, and they share the CPUs`() throws {
        let found = try settings(hasLauncher: false, mask: [255, 0, 0, 0])
        #expect(found.isSuperset(of: ["PET_NPROC_PER_NODE=2", "OMP_NUM_THREADS=4"]))
    }

    @Test func `mpirun gets the subnet that all share, unless the user excludes interfaces`() throws
    {
        let shared = try settings(hasLauncher: true, mask: [255, 255, 0, 0])
        #expect(shared.contains("OMPI_MCA_btl_tcp_if_include=10.0.0.0/16"))
        let routed = try settings(
            hasLauncher: true, mask: [255, 255, 255, 0], given: ["OMPI_MCA_btl_tcp_if_exclude=lo"])
        #expect(routed.contains("OMPI_MCA_oob_tcp_if_include=eth1"))
        #expect(!routed.contains("OMPI_MCA_btl_tcp_if_include=eth1"))
    }

    @Test(arguments: [
        ("mpirun -np 2 ./a", 4), ("/usr/bin/mpiexec ./a", 1),
        ("torchrun --nproc-per-node=4 a.py", 2),
        ("python -m torch.distributed.run --nproc_per_node 16 a.py", 1), ("torchrun a.py", 8),
        ("./a -n 2", 8), ("mpirun -np 0 ./a", 8),
    ])
    func `a launcher's processes share the threads`(command: String, count: Int) {
        var spec = TaskSpec(command: command.split(separator: " ").map(String.init))
        spec.resources.cpuMillis = 8_000
        let settings = Set(ThreadCounts.settings(for: spec))
        #expect(settings.isSuperset(of: ["OMP_NUM_THREADS=\(count)", "MKL_NUM_THREADS=\(count)"]))
    }
}
