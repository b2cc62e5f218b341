import Messaging
import Model
import Table

/// The news that waits for one recipient on this node, and when this node may send it.
///
/// Every node has the same news. They take turns, and the first success marks it as sent for all.
struct Outbox: Sendable {
    /// How long news waits for more, so that a burst becomes one message.
    static let gatherTime: Duration = .seconds(2)
    /// How long a node leaves news to each node before it; far longer than a post may take.
    static let turnTime: Duration = .seconds(45)
    /// The least time between two messages: ntfy accepts one in 5 s, and Slack one a second.
    static let gap: Duration = .seconds(5)
    /// After `burstCount` messages, one goes in this time: fewer than ntfy's 250 a day.
    static let interval: Duration = .seconds(420)
    static let burstCount = 30
    /// The first and the longest pause after a failure, on the node whose turn is first.
    static let backoffs: ClosedRange<Duration> = .seconds(10)...(.seconds(600))
    /// The longest pause that a service can ask for.
    static let quietMax: Duration = .seconds(3_600)
    /// How long news is tried before it is dropped.
    static let patience: Duration = .seconds(86_400)
    /// The longest message, in bytes; Discord takes 2,000 characters, with the markup.
    static let sizeBytesMax = 1_500

    /// Each subject's news, and since when it waits.
    private var waiting: [News.Subject: (news: [News], since: Instant)] = [:]
    /// When the oldest news arrived.
    private var oldest: Instant?
    /// Until when the service's limits forbid a message.
    private var notBefore = Instant.zero
    /// This node's last failure, and the pause after it.
    private var failure: (time: Instant, pause: Duration)?
    /// The `Delivery` from which `notBefore` was computed.
    private var delivery = Delivery()

    var count: Int { waiting.count }

    subscript(subject: News.Subject) -> [News] { waiting[subject]?.news ?? [] }

    /// All news: bad news first, and then by subject.
    var all: [News] {
        waiting.values.flatMap(\.news).sorted {
            ($0.isBad ? 0 : 1, $0.subject, $0.topic.rawValue) < (
                $1.isBad ? 0 : 1, $1.subject, $1.topic.rawValue
            )
        }
    }

    /// Replaces the news about a subject.
    mutating func set(_ news: [News], about subject: News.Subject, at now: Instant) {
        guard !news.isEmpty else {
            if waiting.removeValue(forKey: subject) != nil { oldest = nil }
            return
        }
        let known = waiting[subject]
        let isSame = known?.news.contains { old in
            news.contains { $0.topic == old.topic && $0.mark == old.mark }
        }
        waiting[subject] = (news, isSame == true ? known?.since ?? now : now)
        if known != nil || waiting.count == 1 { oldest = nil }
    }

    /// Takes over the limits from the latest delivery, by whichever node.
    ///
    /// No pause is longer than it was by its writer's clock, which may be far ahead.
    mutating func learn(_ delivery: Delivery, wall: WallTime, at now: Instant) {
        guard delivery != self.delivery else { return }
        if delivery.lastSuccess != self.delivery.lastSuccess || delivery.failure == nil {
            failure = nil
        }
        self.delivery = delivery
        let waits = [
            min(delivery.debt(at: wall) - Self.interval * (Self.burstCount - 1), Self.interval),
            min(delivery.quietEnd - max(wall, delivery.failure?.time ?? wall), Self.quietMax),
            min(delivery.lastSuccess.map { $0 + Self.gap - wall } ?? .zero, Self.gap),
        ]
        notBefore = now + waits.reduce(.zero, max)
    }

    /// Records that this node could not deliver the news.
    mutating func failed(at now: Instant) {
        let pause = failure.map { min($0.pause * 2, Self.backoffs.upperBound) }
        failure = (now, pause ?? Self.backoffs.lowerBound)
    }

    /// When this node sends, if `place` nodes come before it; `nil` without news.
    mutating func due(place: Int) -> Instant? {
        oldest = oldest ?? waiting.values.map(\.since).min()
        guard let oldest else { return nil }
        let turn = max(oldest + Self.gatherTime, notBefore) + Self.turnTime * place
        return max(turn, failure.map { $0.time + $0.pause * (1 + place) } ?? turn)
    }

    /// Whether news has waited so long that a failure drops it.
    func isOverdue(_ news: News, at now: Instant) -> Bool {
        waiting[news.subject].map { now - $0.since >= Self.patience } ?? false
    }

    /// One message for all this news; what does not fit is counted.
    static func message(_ news: [News]) -> String {
        guard news.count > 1 else { return news.first?.text.cut(toBytes: sizeBytesMax) ?? "" }
        let reserve = 120
        var (lines, size) = ([String](), 0)
        for item in news where size + item.text.utf8.count < sizeBytesMax - reserve {
            lines.append(item.text)
            size += item.text.utf8.count + 1
            if size > sizeBytesMax / 2 { break }
        }
        let rest = news.count - lines.count
        guard rest > 0 else { return lines.joined(separator: "\n") }
        let badCount = news.dropFirst(lines.count).count(where: \.isBad)
        lines.append("And \(rest) more, of which \(badCount) need a look.\n  client list --mine")
        return lines.joined(separator: "\n")
    }
}

extension Delivery {
    /// How long it takes until the messages so far are paid off.
    fileprivate func debt(at wall: WallTime) -> Duration {
        max(debtEnd - max(wall, lastSuccess ?? wall), .zero)
    }

    /// Records a message that this node has delivered.
    mutating func succeeded(on node: NodeID, at wall: WallTime) {
        let debt = min(debt(at: wall), Outbox.interval * Outbox.burstCount)
        (lastSuccess, sender, debtEnd) = (wall, node, wall + debt + Outbox.interval)
        quietEnd = WallTime(milliseconds: 0)
    }

    /// Records a message that this node could not deliver.
    mutating func failed(_ reason: PostFailure, on name: String, at wall: WallTime) {
        quietEnd = wall + min(reason.retryAfter ?? .zero, Outbox.quietMax)
        var reason = reason
        reason.retryAfter = nil
        failure = Failure(
            reason: reason, time: wall, nodeName: name.cut(toBytes: Self.nameSizeBytesMax))
    }
}
