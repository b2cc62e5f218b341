import Model
import Raft

/// The first state of a generation that this node forces, with itself as the only voter.
struct ForcedGeneration: Sendable {
    /// The size of the range from which a new generation number is drawn.
    static let spread: UInt32 = 1 << 12
    /// How many generation numbers a forced quorum skips if the disk has lost the current number.
    static let lostLogStep: UInt32 = 1 << 15

    let table: LockTable
    let image: RaftImage

    /// Draws the number of a new generation; `nil` if none is left.
    ///
    /// The number is partly random: an operator may force another generation in an unreachable
    /// partition, and two generations with one number would issue the same tokens.
    static func drawNumber(
        after log: ReplicatedLog, known: LockRecovery, using random: inout SeededGenerator
    ) -> UInt32? {
        // If the disk lost the generation number, take it from the known fencing tokens, and
        // skip far ahead in case a later generation issued no token.
        let highest = log.generation.addingReportingOverflow(GenerationGate.stepMax)
        let inTokens = known.generation(upTo: highest.overflow ? .max : highest.partialValue)
        let drawn = UInt32(random.next() % UInt64(spread))
        let (number, overflow) = max(log.generation, inTokens).addingReportingOverflow(
            drawn + (log.isPermanentNonVoter ? lostLogStep : 1))
        return overflow ? nil : number
    }

    /// Builds a forced generation from the `known` tasks and the `lost` generation's lock table.
    init(
        number: UInt32, voter: NodeID, known: LockRecovery, lost: LockTable,
        configuration: LockConfiguration
    ) {
        let longest = max(
            lost.longestLease, configuration.leaseLength, configuration.leaseLengthWithFewVoters)
        var table = LockTable(recovering: known, generation: number, longest: longest, after: lost)
        table.mutation = configuration.mutation
        if configuration.mutation.isOn(.grantsWhileRecovering) { _ = table.endRecovery { _ in } }
        self.table = table
        image = RaftImage(
            hardState: RaftHardState(term: 1, vote: nil),
            snapshot: RaftSnapshot(
                index: 1, term: 1, members: RaftMembers(voters: [voter]), payload: table.encoded),
            entries: [])
    }

    /// The writes that replace the lost log on disk.
    var writes: [DurableWrite] {
        var write = RaftWrite()
        write.hardState = image.hardState
        write.snapshot = image.snapshot
        write.dropsEntries = true
        return write.durableWrites + [
            .delete(.session, key: PermanentNonVoterRow.key),
            LockGenerationRow(generation: table.generation).write,
        ]
    }
}
