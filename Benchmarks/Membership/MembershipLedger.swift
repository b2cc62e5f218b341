import Synchronization

/// The state that one member reports for another.
enum ShownState: Sendable {
    case alive
    case suspect
    case failed
    case left
}

/// A parsed line of a member's log.
enum MembershipLine: Sendable {
    /// The member is running, and its peers identify it by this key.
    case ready(key: String)
    /// The node that wrote the log line now sees the node with this key in a new state.
    case changed(key: String, ShownState)
}

/// Records the membership states that nodes log about their peers, and when each log line was read.
final class MembershipLedger: Sendable {
    typealias Instant = ContinuousClock.Instant

    /// One member's report that another has failed.
    struct Change: Sendable {
        let at: Instant
        let observer: Int
        let subject: Int
    }

    private struct Entry {
        var state: ShownState
        var since: Instant
    }

    private struct Records {
        var keys: [Int: String] = [:]
        var ready: [Int: Instant] = [:]
        var memberLists: [Int: [String: Entry]] = [:]
        var failures: [(at: Instant, observer: Int, key: String)] = []
    }

    private let records = Mutex(Records())

    func note(_ line: MembershipLine, by observer: Int) {
        let now = ContinuousClock.now
        records.withLock { records in
            switch line {
            case .ready(let key):
                records.keys[observer] = key
                records.ready[observer] = now
            case .changed(let key, let state):
                guard records.memberLists[observer]?[key]?.state != state else { return }
                records.memberLists[observer, default: [:]][key] = Entry(state: state, since: now)
                if state == .failed { records.failures.append((now, observer, key)) }
            }
        }
    }

    /// Clears the records of a member whose process is about to start.
    func begin(_ observer: Int) {
        records.withLock { records in
            records.ready[observer] = nil
            records.memberLists[observer] = nil
        }
    }

    // MARK: Queries

    /// The key by which peers identify a member.
    func key(of member: Int) -> String? { records.withLock { $0.keys[member] } }

    func isReady(_ member: Int) -> Bool { records.withLock { $0.ready[member] != nil } }

    /// How many members are shown as failed, summed over all member lists.
    var failedCount: Int {
        records.withLock { $0.memberLists.values.joined().count { $0.value.state == .failed } }
    }

    /// The time since which all `members` list each other; `nil` if any entry is missing.
    ///
    /// A suspect counts as listed; a member that has failed or left does not.
    func fullSince(among members: [Int]) -> Instant? {
        records.withLock { records in
            var latest: Instant?
            for observer in members {
                let memberList = records.memberLists[observer] ?? [:]
                for subject in members where subject != observer {
                    guard let key = records.keys[subject], let entry = memberList[key],
                        entry.state == .alive || entry.state == .suspect
                    else { return nil }
                    latest = latest.map { max($0, entry.since) } ?? entry.since
                }
            }
            return latest
        }
    }

    /// When each observer began to show `subject` in `state`; `nil` if any observer does not.
    func times(
        when subject: Int, is state: ShownState, by observers: [Int]
    ) -> [Instant]? {
        records.withLock { records in
            guard let key = records.keys[subject] else { return nil }
            let times = observers.compactMap { observer -> Instant? in
                guard let entry = records.memberLists[observer]?[key], entry.state == state else {
                    return nil
                }
                return entry.since
            }
            return times.count == observers.count ? times : nil
        }
    }

    /// All failure reports since `begin`, in order.
    func failures(since begin: Instant) -> [Change] {
        records.withLock { records in
            let numbers = Dictionary(records.keys.map { ($0.value, $0.key) }) { first, _ in first }
            return records.failures.compactMap { failure in
                guard failure.at >= begin, let subject = numbers[failure.key] else { return nil }
                return Change(at: failure.at, observer: failure.observer, subject: subject)
            }
        }
    }
}
