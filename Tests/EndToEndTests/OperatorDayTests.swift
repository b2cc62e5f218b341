import Foundation
import TestSupport
import Testing

/// Runs the steps of `Docs/Guides/Maintenance.md` on five nodes that run arrays all the time.
///
/// The commands and their expected output come from the page. A command added to the page is run
/// too, or fails the test.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct OperatorDayTests {
    @Test(
        .slow, .needsContainers,
        .enabled(if: DashboardPage.isAvailable, "the dashboard needs chromium and nodejs"))
    func `every node is serviced and one is replaced, and no task is lost or runs twice at once`()
        async throws
    {
        let page = try String(
            contentsOfFile: Checkout.path("Docs/Guides/Maintenance.md"), encoding: .utf8)
        let sections = page.components(separatedBy: "\n## ")
        let (check, service, replace) = (sections[1], sections[2], sections[3])
        try #require(
            ConsoleStep.all(in: check + service + replace).count
                == page.matches(of: /\n\s*\$\s/).count, "a command of the page would not run")
        try await TestCluster.run(of: 5, options: TestCluster.shortLease) {
            cluster in
            let load = ArrayLoad(in: cluster.shared, through: cluster.nodes[0])
            let spare = TestNode(
                name: "node6", address: LoopbackAddresses.draw(1)[0],
                dataDirectory: cluster.folder.appendingPathComponent("node6"),
                options: TestCluster.shortLease + ["--allow-volume", cluster.shared.path],
                entrance: [])
            let playing = await Result {
                try await DashboardPage.open(on: cluster.nodes[0]) { dashboard in
                    var day = Day(cluster, spare: spare, load: load, dashboard: dashboard)
                    try await load.start()
                    try await day.play(check)
                    // Drain the dashboard's node (the first) last, so that the long task ends up on
                    // another node.
                    for node in cluster.nodes.reversed() {
                        await load.enter(through: cluster.nodes[node.name == "node1" ? 1 : 0])
                        try await day.play(service.replacing("node2", with: node.name))
                    }
                    await load.enter(through: cluster.nodes[0])
                    let lost = try await day.loseNodeOfLongTask()
                    try await day.play(replace.replacing("node5", with: lost))
                    try await load.expectStart(on: spare.name, after: 0)
                    try await load.finishAndCheck()
                }
            }
            await load.stop()
            if await spare.stop() != nil { try await Task { try await spare.purge() }.value }
            try playing.get()
        }
    }
}

/// Plays an operator who types the manual's commands, and tracks each node's real state.
private struct Day {
    private let cluster: TestCluster
    private let spare: TestNode
    private let load: ArrayLoad
    private let dashboard: DashboardPage
    /// Each node's real state: alive, drained or dead.
    private var states: [String: String]
    private var hasLostNode = false
    /// The name of the drained node that the last command resumed; that node must now get work.
    private var resumed: String?
    private var token = ""

    init(_ cluster: TestCluster, spare: TestNode, load: ArrayLoad, dashboard: DashboardPage) {
        (self.cluster, self.spare, self.load, self.dashboard) = (cluster, spare, load, dashboard)
        states = Dictionary(uniqueKeysWithValues: cluster.nodes.map { ($0.name, "alive") })
    }

    mutating func play(_ section: String) async throws {
        for step in ConsoleStep.all(in: section) {
            guard step.command != "client health" else {
                try await checkHealth(step)
                continue
            }
            let output = try await perform(step.command.split(separator: " ").map(String.init))
            try #require(try step.shows(output), "\(step.command) printed: \(output)")
        }
    }

    /// Kills the daemon of the long task's node, and returns the node's name.
    ///
    /// Killing only the daemon is the hard case, since its containers run on until the guard ends
    /// them.
    mutating func loseNodeOfLongTask() async throws -> String {
        let holder = try await load.nodeOfLongTask()
        // Never kill the dashboard's node. If the long task has moved there, because another node
        // lost its lease, kill the second node instead.
        let name = holder == cluster.nodes[0].name ? cluster.nodes[1].name : holder
        try await node(name).kill()
        states[name] = "dead"
        hasLostNode = true
        return name
    }

    // MARK: Commands

    private mutating func perform(_ words: [String]) async throws -> String {
        guard words[0] == "client" else {
            let words = words.filter { $0 != "-t" }
            try #require(words[0] == "ssh")
            return try await perform(Array(words.dropFirst(2)), on: node(words[1]))
        }
        let (verb, name) = (words[2], words[3])
        if verb == "resume" { try load.note("resume", name) }
        let arguments = words.dropFirst().map { $0 == "30m" ? "2s" : $0 }
        let result = try await load.entry.client(arguments)
        try #require(result.code == 0, "\(words): \(result.errors)")
        #expect(!result.errors.contains("warning"), "\(words): \(result.errors)")
        if verb == "drain" { try load.note("drained", name) }
        states[name] = ["drain": "drained", "resume": "alive"][verb]
        if verb == "evict" { hasLostNode = false }
        resumed = verb == "resume" ? name : nil
        return result.output
    }

    /// Emulates a `systemctl` or shell command from the guide on the node's machine.
    private mutating func perform(_ words: [String], on node: TestNode) async throws -> String {
        switch words.joined(separator: " ") {
        case "systemctl stop magpie":
            #expect(await node.stop() == 0)
            states[node.name] = "dead"
        case "systemctl start magpie":
            try await node.start(["start"])
            states[node.name] = "drained"
        case "systemctl enable --now magpie":
            try await node.start(["start"])
            states[node.name] = "alive"
        case "daemon token --uses 1":
            let arguments = words.dropFirst() + ["--data-dir", node.dataDirectory.path]
            token = try await Program.run("daemon", Array(arguments)).output
            return token
        case "daemon join node1":
            let text = token.trimmingCharacters(in: .newlines)
            try await node.start(["join", cluster.nodes[0].address, "--token", text])
            #expect(await node.stop(SIGINT) == 0)
        default:
            throw NeverHappened(description: "the test cannot play \(words)")
        }
        return ""
    }

    private func node(_ name: String) throws -> TestNode {
        try #require((cluster.nodes + [spare]).first { $0.name == name })
    }

    // MARK: Checks

    /// Waits until `client health` and the dashboard match both the manual's output and the nodes'
    /// real state.
    private func checkHealth(_ step: ConsoleStep) async throws {
        let running = states.filter { $0.value != "dead" }.keys.sorted()
        let mark = load.mark
        // Ask the node that received the command, and one that learns of it only by gossip.
        for node in [await load.entry, try node(running[running.count - 2])] {
            try await settle("the health on \(node.name) is \(step.output)") {
                let result = try await node.client("health")
                // On a busy test machine nodes are briefly suspect, so ignore notes about that.
                let text = result.output.replacing(/note: .* not answering, .*\n/, with: "")
                return (result, try step.shows(text) && result.code == (hasLostNode ? 1 : 0))
            }
        }
        try await settle("three running nodes vote") {
            let voters = try await cluster.members(seenBy: load.entry).filter(\.voter).map(\.name)
            return (voters, voters.count == 3 && voters.allSatisfy(running.contains))
        }
        try await load.expectStart(on: resumed, after: mark)
        try await settle("the dashboard shows \(states) and \(step.output)") {
            let reading = try await dashboard.read()
            return (reading, isTrue(reading, health: step.output))
        }
    }

    private func isTrue(_ reading: DashboardPage.Reading, health: [String]) -> Bool {
        guard states[cluster.nodes[0].name] != "dead" else { return reading.isStale }
        let members = reading.nodes.filter { $0.value != "evicted" }
        let sentences = health.map { $0.replacing(/^(\w+:|\ +->)\ /, with: "") }
        // Normalize the text: the dashboard capitalizes sentences, and shows commands as code
        // instead of in quotes.
        func plain(_ text: String) -> String { text.lowercased().replacing("'", with: "") }
        return !reading.isStale && reading.isHealthy == !hasLostNode
            && members.mapValues { String($0.prefix(while: \.isLetter)) } == states
            && sentences.allSatisfy { plain(reading.health).contains(plain($0)) }
    }

    /// Like `eventually`, but a failure shows the last value seen.
    private func settle<Seen>(
        _ what: String, _ look: () async throws -> (Seen, isRight: Bool)
    ) async throws {
        var seen: Seen?
        do {
            try await eventually(what) {
                let result = try await look()
                seen = result.0
                return result.isRight
            }
        } catch let error as NeverHappened {
            throw NeverHappened(description: "\(error); saw \(String(describing: seen))")
        }
    }
}

extension ConsoleStep {
    fileprivate func shows(_ text: String) throws -> Bool {
        try Regex(pattern).wholeMatch(in: text.trimmingCharacters(in: .newlines)) != nil
    }
}

extension Result where Failure == any Error {
    fileprivate init(_ body: () async throws -> Success) async {
        do { self = .success(try await body()) } catch { self = .failure(error) }
    }
}
