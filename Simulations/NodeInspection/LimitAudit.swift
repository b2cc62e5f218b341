package import Model

@testable package import Cluster
@testable import Scheduling
@testable import Table

/// Checks submitters' limits by recounting a node's table, instead of trusting its running totals.
package struct LimitAudit {
    fileprivate let limits: LimitTable
    fileprivate let ledger: LimitLedger
    fileprivate let table: TaskTable
    /// The resources of the queued tasks with a pending claim request, by submitter.
    package let asked: [String: Resources]

    /// The encoded limits, for comparing nodes.
    package var bytes: [UInt8] { limits.rows.flatMap(\.encoded) }
    /// Whether anybody has a limit.
    package var isInForce: Bool { limits.isInForce }

    /// The submitters that have a limit setting, sorted; `nil` stands for the default limits.
    package var owners: [String?] {
        Set(limits.rows.filter { $0.setting != .unset }.map(\.key.submitter)).sorted()
            .map { $0.isEmpty ? nil : $0 }
    }

    /// The resources that each submitter's tasks reserve, recounted from the task table.
    package var held: [String: Resources] {
        let records = table.records.filter { $0.state == .claimed || $0.state == .running }
        return Dictionary(
            records.filter(\.spec.isLimited).map {
                ($0.spec.submitter ?? "", $0.spec.total($0.charge))
            },
            uniquingKeysWith: +)
    }

    /// The resources that each submitter's tasks reserve, according to the node's running totals.
    package var counted: [String: Resources] { ledger.reserved }

    /// A submitter's limit; `nil` when there is none.
    package func limit(_ kind: LimitKind, of submitter: String) -> UInt64? {
        limits.limit(kind, of: submitter)
    }

    /// Counts a submitter's unfinished plain tasks, excluding preemptible and canceled tasks.
    package func unfinishedCount(of submitter: String?) -> Int {
        table.records.count {
            $0.isListed && !$0.state.isTerminal && !$0.isCancelRequested && $0.kind.runs
                && !$0.spec.isPreemptible && $0.spec.submitter == submitter
        }
    }
}

extension RunningNode {
    /// The submitters' limits as this node knows them, with the usage that counts against them.
    package var limitAudit: LimitAudit {
        ask { node in
            let stealer = node.dispatcher.scheduler.stealer
            var asked: [String: Resources] = [:]
            for task in stealer.askedTasks {
                guard let record = node.dispatcher.arrays.candidate(task, node.table),
                    record.state == .queued,
                    record.spec.isLimited, stealer.key(of: task) != .closing
                else { continue }
                let submitter = record.spec.submitter ?? ""
                // A part's card is not chosen yet, so count the least that it can come to.
                let demand = record.spec.resources.charged(
                    onCard: node.configuration.gpuSizes.last ?? .max)
                asked[submitter] = (asked[submitter] ?? .zero) + record.spec.total(demand)
            }
            return LimitAudit(
                limits: node.dispatcher.limits.table, ledger: node.dispatcher.ledger,
                table: node.table, asked: asked
            )
        }
    }
}
