import Foundation
import Glibc
import Gossip
import Model

/// The member processes of one program, and the states that they have logged for each other.
final class MembershipCluster {
    let program: any MembershipProgram
    let ledger = MembershipLedger()
    let count: Int
    /// The members' data folder.
    ///
    /// Nothing in it is deleted until the end, because after many deletions ext4 without a journal
    /// can take 1 ms to create a file.
    private let folder: String
    private var processes: [Int: WatchedProcess] = [:]

    /// The timeout for a membership change; a change that times out is reported as having taken
    /// this long.
    static let patienceSeconds = 90.0

    /// The upper bound on (members joining at once) × (cluster size).
    ///
    /// Every member verifies every joiner, and here they all share one machine's CPU. Above this
    /// bound, the seed replies so late that joiners give up.
    private static let joinWorkMax = 1_600

    init(_ program: any MembershipProgram, of count: Int, in folder: String) {
        self.program = program
        self.count = count
        self.folder = folder
    }

    var running: [Int] { processes.keys.sorted() }

    func others(than members: Int...) -> [Int] { running.filter { !members.contains($0) } }

    private func place(_ number: Int) -> MemberPlace {
        MemberPlace(number: number, directory: "\(folder)/n\(number)")
    }

    private var seed: String { place(0).address }

    // MARK: Lifecycle

    /// Bootstraps the cluster, and joins the other members in batches limited by `joinWorkMax`.
    ///
    /// - Returns: The seconds from the first joiner's start until every member list is complete.
    func form() async throws -> Double {
        try start(0, .bootstrapping)
        let ledger = ledger
        guard await wait(until: { ledger.isReady(0) }) else {
            throw BenchFailure("\(program.name): the first member does not start")
        }
        let token = try await program.token(of: place(0))
        let begin = ContinuousClock.now
        var joinerCount = 0
        for number in 1..<count {
            if (joinerCount + 1) * number > MembershipCluster.joinWorkMax {
                _ = try await secondsUntilFull(since: begin)
                if let missing = running.first(where: { !ledger.isReady($0) }) {
                    throw BenchFailure("\(program.name): n\(missing) did not join; stop other work")
                }
                joinerCount = 0
            }
            try start(number, .joining(seed: seed, token: token))
            joinerCount += 1
        }
        return try await secondsUntilFull(since: begin)
    }

    private func start(_ number: Int, _ entrance: MemberEntrance) throws {
        let (program, ledger, place) = (program, ledger, place(number))
        ledger.begin(number)
        processes[number] = try WatchedProcess.start(
            program.command(of: place, entrance), in: MembershipNetwork.namespace(of: number)
        ) { line in
            if let line = program.read(line, of: place) { ledger.note(line, by: number) }
        }
    }

    /// Restarts a member that was killed or has left.
    func restart(_ number: Int) throws { try start(number, .returning(seed: seed)) }

    func kill(_ number: Int) {
        guard let process = processes.removeValue(forKey: number) else { return }
        process.send(SIGKILL)
        process.reap()
    }

    func send(_ signal: Int32, to number: Int) { processes[number]?.send(signal) }

    func leave(_ number: Int) async throws {
        guard let process = processes[number] else { return }
        try await program.leave(place(number), process)
    }

    /// Waits until a node's process exits after the node has left the cluster.
    func reap(_ number: Int) { processes.removeValue(forKey: number)?.reap() }

    /// Ends all members at once.
    func stop() {
        for process in processes.values { process.send(SIGKILL) }
        for process in processes.values { process.reap() }
        processes = [:]
    }

    /// The header of the packets that `member` sends; `nil` if packets are not authenticated.
    func header(ofPacketsFrom member: Int) async throws -> [UInt8]? {
        let text = try await program.token(of: place(0))
        guard let token = JoinToken(text), let key = ledger.key(of: member),
            let node = Wide128(hexadecimal: key)
        else { return nil }
        var writer = ByteWriter()
        writer.byte(1)
        writer.fixed64(token.cluster.value.high)
        writer.fixed64(node.high)
        writer.fixed64(node.low)
        return writer.bytes
    }

    func usage(of member: Int) -> WatchedProcess.Usage {
        processes[member]?.usage ?? WatchedProcess.Usage()
    }

    func usages() -> [WatchedProcess.Usage] { running.compactMap { processes[$0]?.usage } }

    // MARK: Waiting

    /// The seconds from `begin` until all running members list each other.
    func secondsUntilFull(since begin: ContinuousClock.Instant) async throws -> Double {
        let (ledger, members) = (ledger, running)
        guard await wait(until: { ledger.fullSince(among: members) != nil }),
            let end = ledger.fullSince(among: members)
        else { return MembershipCluster.patienceSeconds }
        return (end - begin) / .seconds(1)
    }

    /// The seconds from `begin` until the first observer, and the last, sees `subject` in `state`.
    func secondsUntil(
        _ subject: Int, is state: ShownState, by observers: [Int],
        since begin: ContinuousClock.Instant
    ) async -> (first: Double, all: Double) {
        let ledger = ledger
        guard await wait(until: { ledger.times(when: subject, is: state, by: observers) != nil }),
            let times = ledger.times(when: subject, is: state, by: observers),
            let first = times.min(), let last = times.max()
        else { return (MembershipCluster.patienceSeconds, MembershipCluster.patienceSeconds) }
        return ((first - begin) / .seconds(1), (last - begin) / .seconds(1))
    }

    /// Waits until all member lists are complete, and then for 3 s more.
    func settle() async throws {
        _ = try await secondsUntilFull(since: .now)
        try await Task.sleep(for: .seconds(3))
    }

    /// Polls the condition, and returns whether it became true before the timeout.
    ///
    /// Slow polling costs no precision, since `MembershipLedger` records the exact times.
    func wait(until condition: () -> Bool) async -> Bool {
        let end = ContinuousClock.now + .seconds(MembershipCluster.patienceSeconds)
        while !condition() {
            guard ContinuousClock.now < end else { return false }
            try? await Task.sleep(for: .milliseconds(max(20, count * count / 80)))
        }
        return true
    }
}
