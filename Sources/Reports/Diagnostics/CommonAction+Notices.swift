package import Gossip
package import Messaging
package import Model
package import Table

/// The log messages for problems that membership, table and lock report.
extension CommonAction {
    /// A second daemon with this node's key was turned away.
    package static func duplicateRejected(at address: PeerAddress) -> CommonAction {
        .notice(
            .warning,
            "another daemon with this node's key is running at \(address) (a copied data "
                + "directory?); it started later, so the cluster keeps this one; stop the other "
                + "daemon, or have it join again with a new --data-dir")
    }

    /// A node could not join, because it is more than one release behind.
    package static func olderJoinerRefused(_ name: String, version: String) -> CommonAction {
        .notice(
            .warning,
            "node \(name) may not join: it runs \(version), which is more than one release behind; "
                + "upgrade that node, then join again")
    }

    /// A member is refused, because it is more than one release behind.
    package static func olderNodeRefused(_ name: String, version: String) -> CommonAction {
        .notice(
            .error,
            "node \(name) is refused: it runs \(version), which is more than one release behind; "
                + Membership.upgradeRemedy)
    }

    /// A node on another machine could not join, because this one was told to advertise loopback.
    package static func remoteJoinerRefused(at address: PeerAddress, instead: [PeerAddress])
        -> CommonAction
    {
        .notice(
            .warning,
            "the node at \(address) may not join: it cannot reach the loopback address that this "
                + "node advertises; restart this daemon without --advertise"
                + instead.map { ", or with --advertise \($0)" }.joined())
    }

    /// A seed has accepted this node's connection, but has not answered its join request.
    package static func busySeed(_ address: PeerAddress) -> CommonAction {
        .notice(.info, "the seed \(address) is connected, but slow to answer; waiting for it")
    }

    /// Rows of the task table could not be read.
    package static func damagedRows(_ count: Int) -> CommonAction {
        .notice(
            .warning,
            "could not read \(count) rows of the task table from disk; fetching their content from "
                + "the other nodes")
    }

    /// The warning that a peer holds task changes which carry this node's ID, but which this daemon
    /// never made.
    package static let foreignChanges = CommonAction.notice(
        .warning,
        "a peer has task changes under this node's ID that this daemon never made (a copied data "
            + "directory?); numbering further changes under a new origin")

    /// The warning that a peer has saved nothing to its disk for a long time.
    package static func peerStalled(_ peer: NodeID, _ membership: Membership) -> CommonAction {
        let name = membership.member(peer).map { "\($0.name) (\(peer))" } ?? "\(peer)"
        return .notice(
            .warning,
            "node \(name) answers, but has saved nothing to disk for an hour; check its disk and "
                + "its log; meanwhile, ended tasks are removed without waiting for it")
    }

    /// A task was removed although nobody fetched its results.
    package static func resultsLapsed(of task: TaskID, _ lapse: ResultLapse) -> CommonAction {
        let cause =
            switch lapse {
            case .expired: "its retention time is over"
            case .newerRuns: "its schedule keeps only its newest runs"
            case .fullHistory: "the task history is full of such tasks"
            }
        return .notice(
            .warning, "task \(task): removed with results that nobody has fetched: \(cause)",
            task: task)
    }

    /// The warning that `count` tasks were claimed from another copy of this node's data directory.
    package static func claimsElsewhere(_ count: Int) -> CommonAction {
        .notice(
            .warning,
            "\(count) tasks of this node were claimed on another machine, or from another copy of "
                + "its data directory, and are waiting for that copy; if it is gone for good, stop "
                + "this node until its lease expires, then run `client nodes forget`")
    }

    /// This voter's log lacks committed entries.
    package static let lockLogBehind = CommonAction.notice(
        .error,
        "this voter's copy of the lock's log lacks committed entries (a disk restored from a "
            + "backup?); it will not lead until a voter with a complete copy has led; if all "
            + "complete copies are lost, run `daemon recover-lock`")

    /// The error that a forced recovery has created a second lock, so tasks may run twice.
    package static func secondLock(
        ledBy leader: String, generation: UInt32, isAdopted: Bool
    ) -> CommonAction {
        let consequence =
            isAdopted
            ? "this node is switching to that lock and gives up its claims; tasks that both locks "
                + "granted may have run twice"
            : "tasks may run twice; if the recovery was a mistake, stop the daemons that use that "
                + "lock, and have them join again with new data directories, keeping the old ones"
        return .notice(
            .error,
            "node \(leader) leads another lock (generation \(generation)), recovered while this "
                + "node's lock still had a quorum; \(consequence)")
    }
}
