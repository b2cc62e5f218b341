import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Scheduling

/// One of two machines has load from outside Magpie.
@Suite struct OutsideLoadTests {
    @Test(arguments: [0, 1])
    func `the other node goes first, and the busy one takes what is left`(busy: Int) throws {
        let cluster = try FileCluster(2) {
            $1.capacity = Resources(cpuMillis: 64_000, memoryBytes: 64 << 30)
            $1.policy = .proportional()
        }
        var pressure = MachinePressure(memoryAvailableBytes: 64 << 30, isDiskFull: false)
        pressure.outsideLoad = 0.5
        cluster.tell(busy, .pressure(pressure))
        for number in 1...6 as ClosedRange<UInt64> {
            #expect(
                try cluster.launch(FileCluster.plain(), as: FileCluster.task(number)).node != busy)
        }
        #expect(
            try cluster.launch(FileCluster.plain(on: busy), as: FileCluster.task(7)).node == busy)
    }
}
