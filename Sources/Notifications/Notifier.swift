import Content
package import Execution
package import Gossip
package import Lock
package import Messaging
package import Model
package import Reports
package import Scheduling
package import Table

/// Where a recipient's messages go, and how they have gone.
package struct DestinationStatus: Sendable {
    /// The destination, with its secret URL.
    package let destination: Destination
    /// When a destination was first set.
    package let since: WallTime
    /// The last success and the last failure.
    package let delivery: Delivery
    /// About how many tasks this node has unsent news.
    package let waitingCount: Int
}

/// Sends each recipient's news at least once, and usually once.
///
/// The news follows from the table, and a sent message leaves a mark there. So any node can send,
/// and nothing is lost with a node (`Docs/Internals/Decisions/0124`).
package struct Notifier: Sendable {
    /// A message on its way.
    private struct Post: Sendable {
        let recipient: Recipient
        let destination: Destination
        var news: [News] = []
        /// The client that waits for a test message.
        var request: RequestID?
    }

    /// For how many tasks news may wait; the others are found again when there is room.
    static let waitingMax = 16_384
    /// The most messages on their way.
    private static let postsMax = 64
    /// How long a restarted node waits, to learn what its peers have sent meanwhile.
    private static let startTime: Duration = .seconds(15)
    /// How often results that are about to go are searched for.
    private static let expiryInterval: Duration = .seconds(600)
    /// How often idle GPUs are searched for.
    private static let idleInterval: Duration = .seconds(60)

    private let node: NodeID
    private let mutation: NodeMutation?
    private let started: Instant
    private var replica: DestinationReplica
    private var outboxes: [Recipient: Outbox] = [:]
    private var posts: [PostID: Post] = [:]
    private var lastPost = PostID(0)
    private var agenda = Agenda()
    private var health = HealthWatch()
    private var absent = AbsentNodes()
    /// The tasks whose unfetched results are about to go, and when they are next searched for.
    private var expiring: (tasks: Set<TaskID>, nextLook: Instant) = ([], .zero)
    /// For how long tasks have left a GPU of this node idle while others wait, and when to look again.
    private var idle: (tasks: [TaskID: Duration], nextLook: Instant) = ([:], .zero)
    private var idleGPUs = IdleGPUs()
    /// When an outbox is next due.
    private var nextSend: Instant?

    /// Starts from the destinations on disk.
    package init(
        node: NodeID, restored: DurableImage, mutation: NodeMutation?, seed: UInt64, at now: Instant
    ) {
        (self.node, self.mutation, started) = (node, mutation, now)
        replica = DestinationReplica(node: node, restored: restored, seed: seed)
        if replica.table.count > 0 { nextSend = now }
    }

    // MARK: Requests

    /// Sets or removes a destination; the client is answered once this node's disk holds that.
    ///
    /// A first destination is told of the tasks that end from `start` on.
    package mutating func set(
        _ destination: Destination?, of recipient: Recipient, since start: WallTime,
        for request: RequestID, _ context: NotifyContext
    ) throws(Refusal) -> [Action] {
        let table = replica.table
        nextSend = context.now
        guard let destination else {
            guard table[recipient] != nil else { throw .noDestination }
            return replica.write([.unset], of: recipient, for: request, context)
        }
        guard destination.url.utf8.count <= Destination.urlSizeBytesMax,
            recipient.name.utf8.count <= TaskSpec.submitterSizeBytesMax
        else { throw Refusal(.invalid, "a URL has at most \(Destination.urlSizeBytesMax) bytes") }
        guard table.knows(recipient) || table.count + 2 <= DestinationTable.countMax else {
            throw Refusal(
                .conflict,
                "the cluster has reached its bound of \(DestinationTable.countMax / 2) destinations"
            )
        }
        let since = table[recipient]?.since ?? start
        var delivery = Delivery()
        delivery.health = table[recipient] == nil ? 0 : table.delivery(to: recipient).health
        return replica.write(
            [.destination(destination, since: since), .delivery(delivery)], of: recipient,
            for: request, context)
    }

    /// Posts a test message from this node, and tells the client what the service has answered.
    package mutating func test(
        _ recipient: Recipient, for request: RequestID, _ context: NotifyContext
    ) throws(Refusal) -> [Action] {
        guard let destination = replica.table[recipient]?.destination else { throw .noDestination }
        guard posts.count < Self.postsMax,
            !posts.values.contains(where: { $0.recipient == recipient && $0.request != nil })
        else { throw Refusal(.overloaded, "another message is on its way; try again in 10 s") }
        let subject = recipient.isForHealth ? "the cluster's health" : "your tasks"
        let text =
            "A test from node \(NewsText.oneLine(context.nodeName)): messages about \(subject) come here."
        return [post(Post(recipient: recipient, destination: destination, request: request), text)]
    }

    // MARK: Events

    /// Notes that a task's record has changed; it is `nil` if the task was collected.
    package mutating func taskChanged(_ task: TaskID, _ record: TaskRecord?) {
        agenda.changed(task, record)
    }

    /// Handles a peer's `DestinationMessage`.
    package mutating func received(
        _ bytes: ArraySlice<UInt8>, from peer: NodeID, _ context: NotifyContext
    ) -> [Action] {
        let before = replica.table.fingerprint
        let actions = replica.received(bytes, from: peer, at: context.now)
        if replica.table.fingerprint != before { nextSend = context.now }
        return actions
    }

    /// Sets the reachable peers that can send messages.
    package mutating func peersChanged(_ peers: [NodeID], at now: Instant) -> [Action] {
        if !outboxes.isEmpty { nextSend = now }
        return replica.peersChanged(peers, at: now)
    }

    /// Handles the result of a disk write.
    package mutating func persisted(_ ticket: RegisterTicket, failure: String?) -> [Action] {
        replica.persisted(ticket, failure: failure)
    }

    /// Records what the service has answered, and marks the news that needs no further try.
    package mutating func posted(_ id: PostID, _ failure: PostFailure?, _ context: NotifyContext)
        -> [Action]
    {
        guard let post = posts.removeValue(forKey: id) else { return [] }
        let (recipient, now) = (post.recipient, context.now)
        nextSend = now
        var actions: [Action] = post.request.map { [.reply($0, .posted(failure))] } ?? []
        // An answer from a former destination says nothing about the new one.
        guard replica.table[recipient]?.destination == post.destination else {
            return actions + (failure == nil ? Self.marks(post.news) : [])
        }
        var (delivery, done) = (replica.table.delivery(to: recipient), post.news)
        if let failure {
            delivery.failed(failure, on: context.nodeName, at: context.wall)
            done = done.filter {
                failure.isFinal || outboxes[recipient]?.isOverdue($0, at: now) == true
            }
            let fate = done.isEmpty ? "it is tried again" : "it is dropped"
            if post.request == nil {
                outboxes[recipient]?.failed(at: now)
                actions.append(
                    .notice(
                        .warning, "no message reached \(recipient.name): \(failure.cause); \(fate)")
                )
            }
        } else {
            let debtor = replica.table.debtors(at: context.wall)[Budget(of: post.destination)]
            delivery.succeeded(on: node, after: debtor ?? delivery, at: context.wall)
        }
        if let told = done.first(where: { $0.subject == .health }) { delivery.health = told.mark }
        return actions + Self.marks(done)
            + replica.write([.delivery(delivery)], of: recipient, context)
    }

    /// Whether the next `keepHouse` needs the cluster's health.
    package func wantsHealth(at now: Instant) -> Bool {
        health.nextLook <= now && outboxes.keys.contains(where: \.isForHealth)
    }

    /// Looks for expiring results and changes of health; call it every few seconds.
    package mutating func keepHouse(
        health findings: [ClusterHealth.Finding]?, _ context: NotifyContext
    )
        -> [Action]
    {
        let now = context.now
        if let findings, health.checked(findings, at: now) {
            for recipient in outboxes.keys where recipient.isForHealth {
                addHealth(for: recipient, at: now)
            }
            nextSend = now
        }
        if !outboxes.isEmpty, expiring.nextLook <= now {
            let tasks = context.table.expiringResults(atMost: Self.waitingMax / 4, at: now)
            expiring = (Set(tasks), now + Self.expiryInterval)
            for task in tasks { agenda.changed(task, context.table.record(task)) }
        }
        return replica.retryWrites(at: now)
    }

    /// Looks for the holders of this node's idle GPUs, if that is due; call it every few seconds.
    package mutating func findIdleGPUs(
        _ devices: DevicePool, _ dispatcher: Dispatcher, _ context: NotifyContext
    ) {
        guard !outboxes.isEmpty, idle.nextLook <= context.now,
            let holders = idleGPUs.holders(devices, dispatcher, context.table)
        else { return }
        let former = idle.tasks
        idle = (holders, context.now + Self.idleInterval)
        for task in Set(former.keys).union(idle.tasks.keys).sorted() {
            agenda.changed(task, context.table.record(task))
        }
    }

    /// Looks for the nodes that tasks have been waiting for; call it every few seconds.
    package mutating func findAbsentNodes(
        _ holders: HolderIndex, _ membership: Membership, _ lock: LockNode, _ context: NotifyContext
    ) {
        guard !outboxes.isEmpty else { return }
        for task in absent.update(holders, membership, lock, at: context.now) {
            agenda.changed(task, context.table.record(task))
        }
    }

    // MARK: Steps

    /// When `step` is next due.
    package var nextDeadline: Instant? {
        var next = nextSend
        next.bringForward(to: agenda.nextAlarm)
        next.bringForward(to: replica.nextDeadline)
        return next
    }

    /// Whether `step` has something to do.
    package func hasWork(at now: Instant) -> Bool {
        agenda.hasChanges || nextDeadline ?? .distantFuture <= now
    }

    /// Gathers the news of changed tasks, and sends what is due.
    package mutating func step(_ context: NotifyContext) -> [Action] {
        let now = context.now
        var actions = replica.offer(at: now)
        var isSendDue = nextSend ?? .distantFuture <= now
        if isSendDue { actions += adoptDestinations(context) }
        for (task, recipient) in agenda.take(from: context.table, at: now) {
            let before = outboxes[recipient]?[.task(task)] ?? []
            let after = gather(task, for: recipient, context)
            guard before != after else { continue }
            isSendDue = true
            actions += pins(from: before, to: after)
        }
        if isSendDue { actions += send(context) }
        if agenda.hasChanges { nextSend.bringForward(to: now + .milliseconds(1)) }
        return actions
    }

    /// Where a recipient's messages go; `nil` if nowhere.
    package func status(of recipient: Recipient) -> DestinationStatus? {
        replica.table[recipient].map {
            DestinationStatus(
                destination: $0.destination, since: $0.since,
                delivery: replica.table.delivery(to: recipient),
                waitingCount: outboxes[recipient]?.count ?? 0)
        }
    }

    /// The news in a message that is on its way.
    func news(in post: PostID) -> [News] { posts[post]?.news ?? [] }

    /// Opens and closes outboxes, as destinations come and go.
    private mutating func adoptDestinations(_ context: NotifyContext) -> [Action] {
        let recipients = replica.table.recipients
        var actions: [Action] = []
        for recipient in outboxes.keys.sorted() where replica.table[recipient] == nil {
            actions += pins(from: outboxes.removeValue(forKey: recipient)?.all ?? [], to: [])
        }
        let debtors = replica.table.debtors(at: context.wall)
        for recipient in recipients {
            guard let budget = replica.table[recipient].map({ Budget(of: $0.destination) }) else {
                continue
            }
            let (delivery, isNew) = (
                replica.table.delivery(to: recipient), outboxes[recipient] == nil
            )
            outboxes[recipient, default: Outbox()].learn(
                delivery, budget, debtor: debtors[budget] ?? delivery, wall: context.wall,
                at: context.now)
            let isWaiting = outboxes[recipient]?[.health].isEmpty == false
            if recipient.isForHealth, isNew || isWaiting {
                addHealth(for: recipient, at: context.now)
            }
        }
        let names = recipients.filter { !$0.isForHealth }.compactMap { recipient in
            replica.table[recipient].map { (recipient.name, $0.since) }
        }
        let hasRoom = waitingCount < Self.waitingMax / 2
        agenda.follow(Dictionary(names) { first, _ in first }, hasRoom: hasRoom)
        return actions
    }

    private var waitingCount: Int { outboxes.values.reduce(0) { $0 + $1.count } }

    private mutating func addHealth(for recipient: Recipient, at now: Instant) {
        guard let view = health.settled else { return }
        let news = News(subject: .health, topic: .end, mark: view.signature, text: view.text)
        let isTold = replica.table.delivery(to: recipient).health == view.signature
        outboxes[recipient]?.set(isTold ? [] : [news], about: .health, at: now)
    }

    /// Brings the news about a task up to date, and returns it.
    private mutating func gather(_ task: TaskID, for recipient: Recipient, _ context: NotifyContext)
        -> [News]
    {
        var news: [News] = []
        var alarm: Instant?
        if let record = context.table.record(task), let since = replica.table[recipient]?.since {
            let isExpiring =
                expiring.tasks.contains(task) && context.table.awaitedTasks.contains(task)
            let found = TaskNews(
                of: record, isExpiring: isExpiring, idleTime: idle.tasks[task], absent,
                since: since, context)
            news = found.news
            alarm = found.nextLook.map { context.now + min($0 - context.wall, Outbox.patience) }
        }
        if !news.isEmpty, outboxes[recipient]?[.task(task)].isEmpty == true,
            waitingCount >= Self.waitingMax
        {
            news = []
            agenda.overflow()
        }
        agenda.looked(at: task, of: recipient, hasNews: !news.isEmpty, again: alarm)
        outboxes[recipient]?.set(news, about: .task(task), at: context.now)
        return news
    }

    private mutating func send(_ context: NotifyContext) -> [Action] {
        let now = context.now
        var actions: [Action] = []
        nextSend = nil
        for (recipient, earlier) in lines
        where !posts.values.contains(where: { $0.recipient == recipient }) {
            let place = place(for: recipient, context.ring)
            guard var due = outboxes[recipient]?.due(place: place, after: earlier, at: now) else {
                continue
            }
            if context.ring.count > 1 { due = max(due, started + Self.startTime) }
            guard due <= now else {
                nextSend.bringForward(to: due)
                continue
            }
            guard posts.count < Self.postsMax, let news = outboxes[recipient]?.all,
                let destination = replica.table[recipient]?.destination
            else { continue }
            let message = Post(recipient: recipient, destination: destination, news: news)
            actions.append(post(message, Outbox.message(news)))
            if mutation.isOn(.marksBeforeSending) { actions += Self.marks(news) }
        }
        return actions
    }

    /// The recipients with news, and how many others go before each on the same budget.
    ///
    /// Whoever has had no message for longest goes first, so a busy user silences no colleague.
    private var lines: [(recipient: Recipient, earlier: Int)] {
        var counts: [Budget?: Int] = [:]
        return outboxes.filter { $0.value.count > 0 }
            .sorted { ($0.value.lastSuccess, $0.key) < ($1.value.lastSuccess, $1.key) }
            .map { recipient, outbox in
                defer { counts[outbox.budget, default: 0] += 1 }
                return (recipient, counts[outbox.budget] ?? 0)
            }
    }

    /// How many nodes come before this one in sending to a recipient; the last to succeed is first.
    private func place(for recipient: Recipient, _ ring: CandidateRing) -> Int {
        let sender = replica.table.delivery(to: recipient).sender
        guard sender != node else { return 0 }
        let hash = RegisterGossip.hash(Array(recipient.name.utf8))
        return ring.place(for: TaskID(Wide128(high: 0, low: hash)))
            + (replica.peers.contains(sender) ? 1 : 0)
    }

    private mutating func post(_ post: Post, _ text: String) -> Action {
        lastPost.value += 1
        posts[lastPost] = post
        return .post(lastPost, post.destination, text)
    }

    /// Keeps the tasks in the table that unsent news is about.
    private func pins(from before: [News], to after: [News]) -> [Action] {
        guard !mutation.isOn(.collectsBeforeMessage) else { return [] }
        let (former, kept) = (before.compactMap(\.source), after.compactMap(\.source))
        return former.filter { !kept.contains($0) }.map { .table(.keepUntold($0, false)) }
            + kept.filter { !former.contains($0) }.map { .table(.keepUntold($0, true)) }
    }

    private static func marks(_ news: [News]) -> [Action] {
        let changes = news.compactMap { item -> (task: TaskID, updates: TaskUpdates)? in
            guard case .task(let task) = item.subject else { return nil }
            var updates = TaskUpdates()
            updates.sent[item.topic] = item.mark
            return (task, updates)
        }
        return changes.isEmpty ? [] : [.table(.update(changes))]
    }
}

extension Refusal {
    fileprivate static let noDestination = Refusal(
        .notFound, "no destination is set; set one with: client notify set URL")
}
