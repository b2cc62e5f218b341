import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

@Suite struct BehaviourTests {
    // MARK: Joining

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `twenty nodes that join at once are complete within a second`(seed: UInt64) throws {
        let network = VirtualNetwork(seed: seed, count: 20)
        try network.bootstrap()
        network.run(for: .seconds(3))
        let token = try network.token()
        for number in 1..<20 { try network.join(number, by: token) }
        let taken = network.run(for: .seconds(30)) { network.allSee(0..<20) }
        #expect(taken < .seconds(1))
        #expect(network.machines.dropFirst().allSatisfy { $0.notes.joinedAt != nil })
    }

    @Test func `a joiner does not gossip the member list that it received`() throws {
        let network = VirtualNetwork(seed: 5, count: 12)
        try network.bootstrap()
        let token = try network.token()
        for number in 1..<11 { try network.join(number, by: token) }
        network.run(for: .seconds(10))
        try network.join(11, by: token)
        network.run(for: .seconds(5)) { network.machines[11].notes.joinedAt != nil }
        #expect(network.machines[11].membership?.memberCount == 12)
        #expect(network.machines[11].membership?.disseminator.isEmpty == true)
    }

    @Test func `any member admits joiners, and any live seed will do`() throws {
        let network = VirtualNetwork(seed: 5, count: 5)
        try network.bootstrap()
        try network.join(1, by: network.token())
        network.run(for: .seconds(2))
        // Node 0 issues the token, and node 1 is the sponsor; the first seed, 4, is not running.
        try network.join(2, by: network.token(), seeds: [4, 1])
        network.run(for: .seconds(8))
        try network.join(3, by: network.token(from: 2), seeds: [2])
        network.run(for: .seconds(8))
        #expect(network.allSee(0..<4))
    }

    @Test func `a lost join request is retried`() throws {
        let network = VirtualNetwork(seed: 6, count: 2)
        try network.bootstrap()
        network.isOpen = { _, _, _ in false }
        try network.join(1, by: network.token())
        network.run(for: .seconds(3))
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(10))
        #expect(network.allSee(0..<2))
    }

    @Test func `a join with an unreachable seed fails after bounded retries`() throws {
        let network = VirtualNetwork(seed: 7, count: 2)
        try network.bootstrap()
        let token = try network.token()
        network.kill(0)
        try network.join(1, by: token)
        let before = network.machines[1].packetsSent
        network.run(for: .seconds(60))
        #expect(network.machines[1].notes.isUnreachable)
        let asked = network.machines[1].packetsSent - before
        #expect(asked < GossipConfiguration(profile: .lan).joinAttemptsMax + 1)
        #expect(network.machines[1].membership?.nextDeadline == nil)
    }

    @Test func `refusals say why`() throws {
        let network = VirtualNetwork(seed: 8, count: 4)
        try network.bootstrap()
        let brief = try network.token(lifetime: .seconds(1))
        network.run(for: .milliseconds(1_500))
        try network.join(1, by: brief)
        var forged = try network.token()
        forged.seed = [UInt8](repeating: 1, count: 32)
        try network.join(2, by: forged)
        let other = VirtualNetwork(seed: 9, count: 1)
        try other.bootstrap(nonce: 77)
        try network.join(3, by: other.token())
        network.run(for: .seconds(5))
        #expect(network.machines[1].notes.refusal == .expiredToken)
        #expect(network.machines[2].notes.refusal == .badToken)
        #expect(network.machines[3].notes.refusal == .wrongCluster)
        #expect(network.machines.dropFirst().allSatisfy { $0.membership?.isMember == false })
        #expect(network.machines[0].membership?.members.count == 1)
    }

    /// Found by a soak test: the gossip about an admission was lost, and then the joiner's sponsor
    /// died.
    @Test(arguments: [Duration.seconds(1), .seconds(120)])
    func `a joiner presents its own admission when its sponsor is gone`(
        silence: Duration
    ) throws {
        let network = VirtualNetwork(seed: 31, count: 4)
        try network.bootstrap()
        for number in 1...2 { try network.join(number, by: network.token()) }
        network.run(for: .seconds(20))
        // Only the pairs 0–3 and 1–2 are connected.
        network.isOpen = { from, to, _ in from + to == 3 }
        try network.join(3, by: network.token())
        network.run(for: silence)
        #expect(network.machines[3].notes.joinedAt != nil)
        #expect(network.state(of: 3, at: 1) == nil)
        network.kill(0)
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(300)) { network.allSee(1...3) }
        #expect(network.allSee(1...3))
    }

    @Test(.slow) func `a joiner presents as many of its nearest ancestors as fit`() throws {
        let network = VirtualNetwork(seed: 32, count: 61)
        try network.bootstrap()
        for number in 1..<61 {
            let inviter = number - 1
            try network.join(number, by: network.token(from: inviter), seeds: [inviter])
            network.run(for: .milliseconds(20))
        }
        let membership = try #require(network.machines[60].membership)
        let all = try #require(membership.ring?.chain(of: membership.id))
        #expect(all.count == 60)
        guard
            case .introduction(_, let shown) = Introducer.message(
                about: membership.id, withAdmissions: true, table: membership.table,
                identity: membership.identity)
        else { throw CodecError.malformed }
        let admissions = shown.compactMap { rumour in
            if case .admission(let admission) = rumour { admission } else { nil }
        }
        #expect(admissions.map(\.nodeKey.id) == all.suffix(admissions.count).map(\.nodeKey.id))
        #expect(admissions.count == GossipMessage.admissionsShownMax)
        #expect(shown.count == admissions.count + 1)
    }

    @Test func `an introduction may carry admissions up to the limit, and no more`() throws {
        let network = VirtualNetwork(seed: 34, count: 3)
        try network.form()
        let boot = try #require(network.machines[1].membership?.boot)
        let admission = try #require(network.machines[1].membership?.ring?.admissions.first)
        for excess in 0...1 {
            let shown = [Rumour](
                repeating: .admission(admission),
                count: GossipMessage.admissionsShownMax + excess)
            network.speak(
                as: 1, boot: boot, to: 0,
                .introduction(key: network.machines[1].key.publicKey, shown), via: .stream)
            #expect(network.machines[0].notes.dropped["malformed"] ?? 0 == excess)
        }
    }

    @Test func `a forged introduction costs at most two extra signature checks`() throws {
        let scheme = CountingSignatures()
        let network = VirtualNetwork(seed: 35, count: 3, scheme: scheme)
        try network.form()
        let genuine = try #require(network.machines[1].membership?.ring?.admissions.first)
        let outsider = NodeKey(seed: [UInt8](repeating: 8, count: 32), scheme: scheme)
        let forged = (0..<GossipMessage.admissionsShownMax).map { number in
            var admission = genuine
            admission.nodeKey =
                NodeKey(
                    seed: [UInt8](repeating: UInt8(100 + number), count: 32), scheme: scheme
                ).publicKey
            return Rumour.admission(admission)
        }
        let payload = GossipMessage.introduction(key: outsider.publicKey, forged).encoded
        let bytes = network.packet(
            payload, by: outsider, boot: BootID(7), counter: 1, to: 0, via: .stream)
        let before = scheme.verified
        network.tell(
            0, .received(bytes, from: VirtualNetwork.address(2), via: .stream))
        // Only two signatures are verified: the envelope's, and the first forged admission's.
        #expect(scheme.verified - before == 2)
        #expect(network.machines[0].notes.dropped["forged statement"] == 1)
    }

    @Test func `an introduction may not carry rumours about other nodes`() throws {
        let network = VirtualNetwork(seed: 33, count: 3)
        try network.form()
        let rumour = network.accusation(of: 2, incarnation: 1, by: 1)
        let introduction = GossipMessage.introduction(
            key: network.machines[1].key.publicKey, [rumour])
        let boot = try #require(network.machines[1].membership?.boot)
        network.speak(as: 1, boot: boot, to: 0, introduction, via: .stream)
        network.run(for: .milliseconds(50))
        #expect(network.machines[0].notes.dropped["malformed"] == 1)
        #expect(network.state(of: 2, at: 0) == .alive)
    }

    @Test func `replies to unauthenticated peers are rate limited`() throws {
        let max = GossipConfiguration.unauthenticatedPerSecondMax
        let network = VirtualNetwork(seed: 10, count: 2)
        try network.bootstrap()
        let token = try network.token(lifetime: .seconds(-1))
        network.recorded = []
        try network.join(1, by: token)
        let request = try #require(network.recorded?.first)
        let source = VirtualNetwork.address(request.from)
        for _ in 0...max {
            network.tell(0, .received(request.bytes, from: source, via: .stream))
        }
        #expect(network.machines[0].notes.dropped["join refused"] == max)
        #expect(network.machines[0].notes.dropped["busy"] == 1)
    }

    // MARK: Failing

    @Test(.slow, arguments: [3, 5, 20])
    func `a kill is seen by all in seconds, and nobody else is blamed`(count: Int) throws {
        for seed in 1...3 as ClosedRange<UInt64> {
            let network = VirtualNetwork(seed: seed, count: count)
            try network.form()
            let begin = network.now
            network.kill(count - 1)
            let rest = 0..<(count - 1)
            let taken = network.run(for: .seconds(60)) {
                rest.allSatisfy { network.state(of: count - 1, at: $0) == .dead }
            }
            #expect(taken < .seconds(15))
            #expect(network.deaths(of: rest, seenBy: rest, since: begin) == 0)
        }
    }

    @Test func `the local profile detects a kill in two seconds`() throws {
        let network = VirtualNetwork(seed: 1, count: 3, profile: .local)
        try network.form()
        network.kill(2)
        let taken = network.run(for: .seconds(20)) {
            (0..<2).allSatisfy { network.state(of: 2, at: $0) == .dead }
        }
        #expect(taken < .seconds(2))
    }

    @Test(.slow) func `half of the cluster dies at once, and the other half knows all of it`()
        throws
    {
        let network = VirtualNetwork(seed: 2, count: 12)
        try network.form()
        let begin = network.now
        for number in 6..<12 { network.kill(number) }
        network.run(for: .seconds(60)) { network.allSee(0..<6) }
        #expect(network.allSee(0..<6))
        #expect(network.deaths(of: 0..<6, seenBy: 0..<6, since: begin) == 0)
    }

    @Test(.slow, arguments: 1...3 as ClosedRange<UInt64>)
    func `loss, repetition and reordering make no false failure`(seed: UInt64) throws {
        let network = VirtualNetwork(seed: seed, count: 12)
        network.delayMax = .milliseconds(40)
        network.duplication = 0.1
        try network.form()
        network.datagramLoss = 0.1
        let begin = network.now
        network.run(for: .seconds(300))
        #expect(network.deaths(of: 0..<12, seenBy: 0..<12, since: begin) == 0)
        #expect(network.allSee(0..<12))
    }

    @Test func `where datagrams do not pass, streams keep members alive`() throws {
        let network = VirtualNetwork(seed: 4, count: 6)
        try network.form()
        network.isOpen = { _, _, channel in channel == .stream }
        let begin = network.now
        network.run(for: .seconds(120))
        #expect(network.deaths(of: 0..<6, seenBy: 0..<6, since: begin) == 0)
    }

    @Test(.slow) func `two nodes that can't reach each other do so through the others`() throws {
        let network = VirtualNetwork(seed: 5, count: 6)
        try network.form()
        network.isOpen = { from, to, _ in Set([from, to]) != [1, 2] }
        let begin = network.now
        network.run(for: .seconds(300))
        #expect(network.deaths(of: 0..<6, seenBy: 0..<6, since: begin) == 0)
        #expect(network.allSee(0..<6))
    }

    // MARK: Leaving and coming back

    @Test func `a node that left is never seen as failed, even after restarts`() throws {
        let network = VirtualNetwork(seed: 9, count: 6)
        try network.form()
        let begin = network.now
        network.tell(5, .leave)
        network.run(for: .seconds(2))
        #expect(network.machines[5].notes.hasLeft)
        network.kill(5)
        network.run(for: .seconds(60))
        network.kill(2)
        try network.start(2)
        #expect(network.state(of: 5, at: 2) == .left)
        network.run(for: .seconds(60))
        for number in 0..<5 { #expect(network.state(of: 5, at: number) == .left) }
        #expect(network.deaths(of: [5], seenBy: 0..<5, since: begin) == 0)
        // A node that has left may come back.
        try network.start(5)
        network.run(for: .seconds(10)) { network.allSee(0..<6) }
        #expect(network.allSee(0..<6))
    }

    @Test func `an older alive message does not revive a node that left`() throws {
        let network = VirtualNetwork(seed: 10, count: 3)
        try network.form()
        let sender = try #require(network.machines[1].membership)
        let memberList = MemberListPages.all(table: sender.table, identity: sender.identity)
        let boot = try #require(network.machines[1].membership?.boot)
        network.kill(1)
        network.tell(2, .leave)
        network.run(for: .seconds(2))
        network.kill(2)
        #expect(network.state(of: 2, at: 0) == .left)
        network.speak(
            as: 1, boot: boot, to: 0, .exchange(memberList[0], wantsReply: false), via: .stream)
        #expect(network.state(of: 2, at: 0) == .left)
    }

    @Test func `a restart is seen at once, and the node detects failures as fast as before`()
        throws
    {
        let network = VirtualNetwork(seed: 11, count: 10)
        try network.form()
        network.kill(4)
        network.run(for: .seconds(1))
        try network.start(4)
        let back = network.run(for: .seconds(30)) { network.allSee(0..<10) }
        #expect(back < .seconds(1))
        network.run(for: .seconds(20))
        network.kill(7)
        let taken = network.run(for: .seconds(90)) { network.state(of: 7, at: 4) == .dead }
        #expect(taken < .seconds(12))
    }

    @Test func `a short first packet does not delay the challenge of a new instance`()
        throws
    {
        let network = VirtualNetwork(seed: 19, count: 10)
        try network.form()
        network.kill(4)
        network.run(for: .seconds(30))
        try network.start(4)
        for number in 0..<10 where number != 4 {
            network.tell(4, .send(payload: [7], to: network.id(number), via: .datagram))
        }
        let back = network.run(for: .seconds(30)) { network.allSee(0..<10) }
        #expect(back < .milliseconds(100))
    }

    @Test func `a node that restarts without its rows supersedes its old alive message`() throws {
        let network = VirtualNetwork(seed: 12, count: 4)
        try network.form()
        for label in 0..<5 {
            var metadata = VirtualNetwork.metadata(2)
            metadata.labels = ["n=\(label)"]
            network.tell(2, .updateMetadata(metadata))
        }
        network.run(for: .seconds(5))
        network.kill(2)
        // Remove the node's stored row about itself, so that it restarts with an incarnation that
        // is far too low.
        let own = network.id(2).value.bytes
        for key in (network.machines[2].disk[.membership] ?? [:]).keys where key == [2] + own {
            network.machines[2].disk[.membership]?[key] = nil
        }
        try network.start(2)
        network.run(for: .seconds(10))
        #expect(network.allSee(0..<4))
        for number in 0..<4 {
            let member = network.machines[number].membership?.member(network.id(2))
            #expect(member?.metadata.labels == [])
            #expect(member?.bootID == network.machines[2].membership?.boot)
        }
    }

    @Test(.slow, arguments: 1...3 as ClosedRange<UInt64>)
    func `all restart at once, and nobody takes anybody for dead`(seed: UInt64) throws {
        let network = VirtualNetwork(seed: seed, count: 20)
        try network.form()
        for number in 0..<20 { network.kill(number) }
        network.run(for: .seconds(5))
        let begin = network.now
        for number in 0..<20 { try network.start(number) }
        let taken = network.run(for: .seconds(30)) { network.allSee(0..<20) }
        #expect(taken < .seconds(2))
        network.run(for: .seconds(30))
        #expect(network.deaths(of: 0..<20, seenBy: 0..<20, since: begin) == 0)
    }

    @Test func `a node stores its own row before it sends, so incarnations never repeat`() throws {
        let network = VirtualNetwork(seed: 13, count: 2)
        try network.form()
        var incarnations: [UInt64] = []
        for _ in 0..<3 {
            network.kill(1)
            try network.start(1)
            incarnations.append(network.machines[1].membership?.own.incarnation ?? 0)
        }
        #expect(incarnations == incarnations.sorted() && Set(incarnations).count == 3)
    }

    // MARK: Member lists

    @Test(.slow) func `the same seed gives the same run`() throws {
        func run() throws -> [Int] {
            let network = VirtualNetwork(seed: 15, count: 8)
            network.recorded = []
            try network.form(settling: .seconds(5))
            network.datagramLoss = 0.2
            network.kill(3)
            network.run(for: .seconds(20))
            return (network.recorded ?? []).map { $0.bytes.reduce($0.to) { $0 &* 31 &+ Int($1) } }
        }
        let first = try run()
        let second = try run()
        #expect(!first.isEmpty)
        #expect(first == second)
    }

    @Test(.slow) func `member lists larger than a frame travel in pages, ancestors first`() throws {
        let network = VirtualNetwork(seed: 16, count: 3)
        try network.form()
        var membership = try #require(network.machines[0].membership)
        let ring = try #require(membership.ring)
        // Add many members that exist only as signed statements, with no running node.
        var admitted: [Admission] = []
        for number in 0..<4_000 {
            var seed = [UInt8](repeating: 77, count: 32)
            seed[0] = UInt8(number % 256)
            seed[1] = UInt8(number / 256)
            let key = NodeKey(seed: seed, scheme: network.scheme)
            let token = JoinToken(
                cluster: ring.cluster, inviter: network.machines[0].key, seed: seed,
                expiry: network.wallTime, scheme: network.scheme)
            var admission = Admission(
                nodeKey: key.publicKey, invitation: token.invitation,
                tokenSignature: network.scheme.sign(
                    Admission.tokenStatement(nodeKey: key.publicKey, cluster: ring.cluster),
                    secret: network.scheme.keyPair(seed: seed).secret),
                admitter: network.id(0))
            admission.signature = network.machines[0].key.sign(admission.statement)
            admitted.append(admission)
        }
        _ = membership.identity.add(admitted)
        let pages = MemberListPages.all(table: membership.table, identity: membership.identity)
        #expect(pages.count > 1)
        var copy = KeyRing(genesis: ring.genesis, scheme: network.scheme)
        for page in pages {
            let size = page.reduce(0) { $0 + $1.encoded.count }
            #expect(size <= GossipConfiguration.memberListPageSizeBytesMax)
            let admissions = page.compactMap { rumour in
                if case .admission(let admission) = rumour { admission } else { nil }
            }
            #expect(copy.add(contentsOf: admissions).added.count == admissions.count)
        }
        #expect(copy.admissions.count == 4_002)
    }
}
