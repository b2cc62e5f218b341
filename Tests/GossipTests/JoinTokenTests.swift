import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Only a join token's issuer counts its uses and revokes it.
@Suite struct JoinTokenTests {
    /// A network in which machines 0, 1 and 2 form a cluster, and the others have not joined.
    private func network(of count: Int, seed: UInt64 = 1) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: seed, count: count)
        try network.bootstrap()
        for number in 1..<3 { try network.join(number, by: network.token()) }
        network.run(for: .seconds(10))
        return network
    }

    private func isMember(_ number: Int, _ network: VirtualNetwork) -> Bool {
        network.machines[number].membership?.isMember == true
    }

    @Test(.slow, arguments: 1...20 as ClosedRange<UInt64>)
    func `a token for two admits two of four concurrent joiners, through any seeds`(
        seed: UInt64
    ) throws {
        let network = try network(of: 7, seed: seed)
        let token = try network.token(from: 1, uses: 2)
        for number in 3..<7 { try network.join(number, by: token, seeds: [number % 3]) }
        network.run(for: .seconds(30))
        #expect((3..<7).count { isMember($0, network) } == 2)
        #expect((3..<7).count { network.machines[$0].notes.refusal == .usedToken } == 2)
        let status = try #require(
            network.machines[1].membership?.tokenStatuses(at: network.now).last)
        #expect(status.uses == 2)
    }

    @Test func `any seed forwards a join to the token's issuer`() throws {
        let network = try network(of: 4)
        network.recorded = []
        try network.join(3, by: network.token(from: 2), seeds: [1])
        network.run(for: .seconds(5)) { isMember(3, network) }
        #expect(isMember(3, network))
        let chain = network.machines[3].membership?.ring?.chain(of: network.id(3))
        #expect(chain?.last?.admitter == network.id(2))
        network.run(for: .seconds(10))
        #expect(network.allSee(0..<4))
    }

    @Test
    func `a join whose issuer is unreachable is refused, with that as the reason`()
        throws
    {
        let network = try network(of: 4)
        let token = try network.token(from: 2)
        network.isOpen = { from, to, _ in from != 2 && to != 2 }
        try network.join(3, by: token, seeds: [0, 1])
        network.run(for: .seconds(60))
        #expect(!isMember(3, network))
        #expect(network.machines[3].notes.refusal == .inviterAsked)
        // The failed join has not used up the token.
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(20))
        try network.join(3, by: token, seeds: [0, 1])
        network.run(for: .seconds(10)) { isMember(3, network) }
        #expect(isMember(3, network))
    }

    @Test func `a revoked token admits nobody, also after its issuer's restart`() throws {
        let network = try network(of: 6)
        let token = try network.token(from: 1)
        try network.join(3, by: token, seeds: [1])
        network.run(for: .seconds(5))
        #expect(isMember(3, network))
        try network.revoke(token, on: 1)
        try network.join(4, by: token, seeds: [0])
        network.run(for: .seconds(5))
        #expect(network.machines[4].notes.refusal == .revokedToken)
        network.kill(1)
        try network.start(1)
        network.run(for: .seconds(20))
        try network.join(5, by: token, seeds: [1])
        network.run(for: .seconds(5))
        #expect(network.machines[5].notes.refusal == .revokedToken)
        #expect(network.allSee([0, 1, 2, 3]))
    }

    @Test func `token uses survive a restart, and are recovered from peers if lost`()
        throws
    {
        let network = try network(of: 6)
        let token = try network.token(from: 1, uses: 1)
        try network.join(3, by: token, seeds: [1])
        network.run(for: .seconds(10))
        network.kill(1)
        // Remove the admission from the issuer's disk, but keep the token.
        let row = network.id(3).value.bytes
        network.machines[1].disk[.membership]?[[1] + row] = nil
        try network.start(1)
        network.run(for: .seconds(60)) { network.allSee(0..<4) }
        try network.join(4, by: token, seeds: [1])
        network.run(for: .seconds(5))
        #expect(network.machines[4].notes.refusal == .usedToken)
    }

    @Test func `a joiner that retries does not need a second use of its token`() throws {
        let network = try network(of: 4)
        let token = try network.token(from: 1, uses: 1)
        // Drop all replies to the joiner, so that it retries.
        network.isOpen = { _, to, _ in to != 3 }
        try network.join(3, by: token, seeds: [0, 1])
        network.run(for: .seconds(3))
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(10)) { isMember(3, network) }
        #expect(isMember(3, network))
    }

    @Test func `an issuer that has lost a token admits nobody with it`() throws {
        let network = try network(of: 4)
        let token = try network.token(from: 1)
        network.kill(1)
        let rows = network.machines[1].disk[.membership] ?? [:]
        network.machines[1].disk[.membership] = rows.filter { $0.key.first != 4 }
        try network.start(1)
        network.run(for: .seconds(20))
        try network.join(3, by: token, seeds: [1])
        network.run(for: .seconds(5))
        #expect(network.machines[3].notes.refusal == .badToken)
    }

    // MARK: Bounds

    @Test func `the number of tokens is bounded, until some expire`() throws {
        let network = try network(of: 3)
        var membership = try #require(network.machines[1].membership)
        for _ in 0..<TokenStore.tokensMax {
            _ = try membership.issueToken(lifetime: .seconds(60), at: network.now)
        }
        #expect(throws: TokenFailure.tooMany) {
            try membership.issueToken(lifetime: .seconds(60), at: network.now)
        }
        let later = network.now + .seconds(60)
        let issued = try membership.issueToken(lifetime: .seconds(60), at: later)
        #expect(issued.rows.count == TokenStore.tokensMax + 1)
        #expect(membership.tokenStatuses(at: later).count == 1)
    }

    @Test func `a token is revoked by a unique prefix of its name`() throws {
        let network = try network(of: 3)
        var membership = try #require(network.machines[1].membership)
        var names: [String] = []
        for _ in 0..<17 {
            names.append(try membership.issueToken(lifetime: .seconds(60), at: network.now).name)
        }
        // Of seventeen token names, at least two begin with the same hex digit.
        let firsts = Dictionary(grouping: names) { $0.prefix(1) }
        let shared = try #require(firsts.values.first { $0.count > 1 }?.first)
        #expect(throws: TokenFailure.ambiguous) {
            try membership.revokeToken(String(shared.prefix(1)))
        }
        #expect(throws: TokenFailure.unknown) { try membership.revokeToken("") }
        #expect(throws: TokenFailure.unknown) { try membership.revokeToken(names[0] + "0") }
        #expect(membership.tokenStatuses(at: network.now).allSatisfy { !$0.record.isRevoked })
        _ = try membership.revokeToken(names[0])
        let revoked = membership.tokenStatuses(at: network.now).filter(\.record.isRevoked)
        #expect(revoked.map(\.record.name) == [names[0]])
    }

    @Test func `a join request is forwarded only if it proves the token's secret`() throws {
        let network = try network(of: 4)
        var token = try network.token(from: 1)
        token.seed = [UInt8](repeating: 3, count: 32)
        network.recorded = []
        try network.join(3, by: token, seeds: [0])
        network.run(for: .seconds(5))
        #expect(network.machines[3].notes.refusal == .badToken)
        let passedOn = (network.recorded ?? []).filter { $0.from == 0 && $0.to == 1 }
            .contains {
                Envelope.payload(of: $0.bytes)?.first == GossipMessage.Kind.passedOn.rawValue
            }
        #expect(!passedOn)
    }

    @Test(arguments: [0, 1])
    func `a request of the largest size is forwarded, and a larger one is refused`(excess: Int) {
        let size = GossipMessage.joinRequestSizeBytesMax + excess
        let message = GossipMessage.passedOn([UInt8](repeating: 1, count: size)[...])
        #expect(((try? GossipMessage(decoding: message.encoded)) == nil) == (excess == 1))
    }

    @Test func `a node with the largest metadata joins through another seed`() throws {
        let network = try network(of: 4)
        try network.join(3, by: network.token(from: 2), seeds: [1])
        var membership = try #require(network.machines[3].membership)
        var joiner = try #require(membership.joiner)
        #expect(joiner.attemptCount == 1)
        var alive = membership.own
        alive.metadata = [UInt8](repeating: 0, count: NodeMetadata.sizeBytesMax + 4)
        membership.context.advance(to: joiner.nextDeadline)
        let step = joiner.step(
            alive: alive, identity: membership.identity, context: membership.context)
        guard case .ask(let request) = step else { throw CodecError.malformed }
        var sizes: [Int] = []
        membership.send(request) { effect in
            if case .send(let bytes, _, _, _) = effect { sizes.append(bytes.count) }
        }
        #expect(sizes.count == 1)
        #expect(sizes.allSatisfy { $0 <= GossipMessage.joinRequestSizeBytesMax })
    }

    @Test func `forwarded bytes that are not a join request change nothing`() throws {
        let network = try network(of: 4)
        let boot = try #require(network.machines[2].membership?.boot)
        network.freeze(2)
        for bytes in [[], [1, 2, 3], [UInt8](repeating: 9, count: 900)] as [[UInt8]] {
            network.speak(as: 2, boot: boot, to: 1, .passedOn(bytes[...]), via: .stream)
        }
        #expect(network.machines[1].notes.dropped["malformed"] == 3)
        #expect(network.machines[1].membership?.members.count == 3)
    }
}
