import Console

/// Finds the first node of a list that answers.
///
/// Probes are staggered: after a short delay, the next node is tried in parallel.
struct NodeSearch {
    struct Found: Sendable {
        let endpoint: Endpoint
        let identity: NodeIdentity
    }

    private enum Event {
        case tried(Endpoint, Result<Found, Unreachable>)
        /// The named node has not answered in time, so the next probe starts.
        case late(String)
    }

    /// The node that the command used so far; a replacement must have the same cluster and user.
    private let earlier: Found?
    private var untried: [Endpoint]
    /// Why nodes cannot be used, by name.
    private(set) var failures: [String: Unreachable] = [:]

    /// How long a probe may go unanswered before the next node is probed too; short, but enough for
    /// most ssh logins.
    private static let headStart: Duration = .seconds(1)
    /// How long the client probes only its current node before it tries others, so that a short
    /// stall causes no failover.
    private static let ownHeadStart: Duration = .seconds(5)

    init(among endpoints: [Endpoint], after earlier: Found?) {
        (untried, self.earlier) = (endpoints, earlier)
    }

    /// Returns the first node that answers.
    ///
    /// ssh may prompt for only one host at a time, and only when the command starts, since later a
    /// task may be reading stdin.
    mutating func run() async -> Found? {
        while !untried.isEmpty {
            if untried.count > 1 || earlier != nil, let found = await race() { return found }
            guard !untried.isEmpty else { break }
            let endpoint = untried.removeFirst()
            switch await Self.probe(endpoint, after: earlier, prompts: .allowed) {
            case .success(let found): return found
            case .failure(let failure): failures[endpoint.name] = failure
            }
        }
        return nil
    }

    /// Probes nodes with ssh prompts disabled.
    ///
    /// If a node needs a prompt, probing stops and that node moves to the front of the queue.
    private mutating func race() async -> Found? {
        await withTaskGroup(of: Event.self) { group in
            defer { group.cancelAll() }
            var (waiting, newest) = (untried[...], String?.none)
            while !untried.isEmpty {
                if newest == nil, let next = waiting.popFirst() {
                    newest = next.name
                    start(next, in: &group)
                }
                switch await group.next() {
                case .tried(let endpoint, .success(let found)):
                    guard found.identity.isEvicted, untried.count > 1 else { return found }
                    untried.removeAll { $0.name == endpoint.name }
                    failures[endpoint.name] = Unreachable(
                        node: endpoint.name, cause: "it is no longer a member",
                        remedy: "Select another node with --node")
                    if newest == endpoint.name { newest = nil }
                case .tried(let endpoint, .failure(let failure)):
                    untried.removeAll { $0.name == endpoint.name }
                    let canAsk = SSHPrompts.hasTerminal || SSHPrompts.hasProgram
                    if failure.needsPrompt, earlier == nil, canAsk {
                        untried.insert(endpoint, at: 0)
                        return nil
                    }
                    failures[endpoint.name] = failure
                    if newest == endpoint.name { newest = nil }
                case .late(let name): if newest == name { newest = nil }
                case nil: return nil
                }
            }
            return nil
        }
    }

    private func start(_ endpoint: Endpoint, in group: inout TaskGroup<Event>) {
        let prompts: SSHPrompts = earlier == nil ? .never : .offTerminal
        group.addTask { [earlier] in
            .tried(endpoint, await Self.probe(endpoint, after: earlier, prompts: prompts))
        }
        // Wait for a local daemon without a timer: a dead one fails at once, and a busy one must
        // not cause a failover to another cluster.
        guard earlier != nil || !endpoint.isOnThisMachine else { return }
        let time = endpoint.name == earlier?.endpoint.name ? Self.ownHeadStart : Self.headStart
        group.addTask {
            try? await Task.sleep(for: time)
            return .late(endpoint.name)
        }
    }

    private static func probe(_ endpoint: Endpoint, after earlier: Found?, prompts: SSHPrompts)
        async
        -> Result<Found, Unreachable>
    {
        do {
            try await endpoint.tunnel?.open(prompts: prompts)
            let identity = try await NodeIdentity(of: Connection(to: endpoint))
            guard let earlier, let difference = identity.difference(from: earlier.identity) else {
                return .success(Found(endpoint: endpoint, identity: identity))
            }
            return .failure(
                Unreachable(
                    node: endpoint.name, cause: difference,
                    remedy: "List only nodes of one cluster that know you by one name"))
        } catch let failure as Unreachable {
            return .failure(endpoint.tunnel?.refusal ?? failure)
        } catch {
            return .failure(
                Unreachable(
                    node: endpoint.name, cause: ClientFailure(error).message,
                    remedy: "Try again, or select another node with --node"))
        }
    }
}
