import Model
import Testing

@testable import Runner

/// Tests that the container table keeps few dispatch queues, since each busy queue uses a thread.
@Suite struct ContainerTableTests {
    @Test func `containers that are gone share one queue, and the others keep their own`() {
        let table = ContainerTable()
        let ids = (1...2_400).map {
            ContainerID(task: TaskID(Wide128(high: 1, low: $0)), token: .zero)
        }
        let own = ids.prefix(2).map { table.queue(of: $0) }
        let queues = ids.map { table.queue(of: $0, isLeftover: true) }
        #expect(queues[0] === own[0] && Set(queues.map(ObjectIdentifier.init)).count == 3)
    }
}
