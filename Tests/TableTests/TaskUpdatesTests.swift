import Model
import Testing

@testable import Table

/// The registers of updates merge in the same way on every node, also on an older one.
@Suite struct TaskUpdatesTests {
    /// Registers with few stamps, values and authors, so that many of them tie.
    private func draw(_ random: inout SeededGenerator) -> TaskUpdates {
        var update = TaskUpdate(by: ["ana", "ben", "an"][Int(random.next() % 3)])
        if random.next() % 3 > 0 { update.timeLimit = .seconds(Int(random.next() % 3) * 200) }
        if random.next() % 3 > 0 { update.priority = Int32(Int(random.next() % 3) - 1) }
        if random.next() % 3 > 0 { update.isHeld = random.next() % 2 > 0 }
        let wall = WallTime(milliseconds: Int64(Int(random.next() % 3) * 200))
        var updates = TaskUpdates(update, after: TaskUpdates(), at: wall)
        updates.answer = updates[.timeLimit].map {
            TimeLimitAnswer(to: $0, token: FencingToken(generation: 1, index: random.next() % 2))
        }
        updates.answer?.isConfirmed = random.next() % 2 > 0
        return updates
    }

    private func joined(_ left: TaskUpdates, _ right: TaskUpdates) -> TaskUpdates {
        var result = left
        result.join(right)
        return result
    }

    private func asUnknown(_ updates: TaskUpdates) throws -> UnknownFields {
        var writer = ByteWriter()
        updates.encode(into: &writer)
        return try UnknownFields(frames: writer.bytes)
    }

    @Test func `merging is commutative, associative and idempotent`() {
        var random = SeededGenerator(seed: 1)
        for _ in 0..<500 {
            let (one, two, three) = (draw(&random), draw(&random), draw(&random))
            #expect(joined(one, two) == joined(two, one) && joined(one, one) == one)
            #expect(joined(joined(one, two), three) == joined(one, joined(two, three)))
        }
    }

    @Test func `a node that does not know the fields keeps the same winner`() throws {
        var random = SeededGenerator(seed: 2)
        for _ in 0..<500 {
            let (one, two) = (draw(&random), draw(&random))
            var older = try asUnknown(one)
            _ = older.join(try asUnknown(two))
            #expect(try older == asUnknown(joined(one, two)))
        }
    }
}
