import Cluster
import Model

extension NodeRequest {
    /// The request's audit fields; never environments or arguments, which may hold secrets.
    var auditDetails: [AuditLine.Field] {
        switch self {
        case .submit(let spec, _, _), .schedule(.add(let spec, _, _, _)): spec.auditDetails
        case .schedule(.pause(let id)), .schedule(.resume(let id)), .schedule(.remove(let id)),
            .schedule(.runNow(let id, _, _)):
            [("schedule", "\(id)")]
        case .cancelMatching(let filter, let submitter, _):
            [
                ("names", NodeRequest.list(filter.names)),
                ("labels", NodeRequest.list(filter.labels)), ("submitter", submitter),
            ]
        case .cancelAll(_, let submitter, _): [("submitter", submitter)]
        case .update(_, let update), .updateAll(_, let update):
            [
                ("timeout_seconds", update.timeLimit.map { "\($0.seconds)" }),
                ("priority", update.priority?.description), ("first", update.isFirst?.description),
                ("hold", update.isHeld?.description),
                ("max_parallel", update.parallelMax?.description),
            ]
        case .setDestination(let recipient, let destination):
            [
                ("health", recipient.isForHealth ? "true" : nil),
                ("origin", destination.flatMap { try? PostURL($0.url).origin }),
            ]
        case .signal(_, let number): [("signal", "\(number)")]
        case .openExecSession(_, .program(let program)):
            [("program", NodeRequest.program(of: program.command)), ("as_user", program.user)]
        case .drain(let node, .start(let deadline, let isForced, let reason)):
            [
                ("node", "\(node)"), ("deadline_seconds", deadline.map { "\($0.seconds)" }),
                ("force", isForced ? "true" : nil), ("reason", reason),
            ]
        case .forget(let node), .evict(let node, _), .drain(let node, _), .acceptGPUs(let node):
            [("node", "\(node)")]
        case .nameImage(let name, let digest, _, _, _):
            [("image", "\(name)"), ("digest", digest?.description)]
        case .changeLimits(let change): change.auditDetails
        case .changeData(let change): change.auditDetails
        default: []
        }
    }

    /// A command's first word; `nil` if it looks like a command line or `KEY=VALUE`.
    fileprivate static func program(of command: [String]) -> String? {
        command.first.flatMap { $0.utf8.contains(where: " =\t\n".utf8.contains) ? nil : $0 }
    }

    private static func list(_ terms: [String]) -> String? {
        terms.isEmpty ? nil : terms.joined(separator: ",")
    }
}

extension TaskSpec {
    fileprivate var auditDetails: [AuditLine.Field] {
        [
            ("name", name), ("program", NodeRequest.program(of: command)),
            ("image", rootfs.imageName?.description),
            ("data", data.isEmpty ? nil : data.map(\.label).joined(separator: ",")),
            ("members", array.map { "\($0.indices.count)" }),
            ("nodes", ranks.map { "\($0.count)" }),
            ("cron", schedule?.cron),
            ("priority", priority == 0 ? nil : "\(priority)"),
            ("preemptible", isPreemptible ? "true" : nil),
        ]
    }
}

extension LimitChange {
    fileprivate var auditDetails: [AuditLine.Field] {
        let values = LimitKind.allCases.map { kind -> AuditLine.Field in
            switch settings[kind] {
            case nil: (kind.name, nil)
            case .unset: (kind.name, "unset")
            case .unlimited: (kind.name, "unlimited")
            case .atMost(let amount):
                (kind.name, kind == .memory ? "\(amount)" : kind.number(amount))
            }
        }
        return [("submitter", submitter), ("default", submitter == nil ? "true" : nil)] + values
    }
}

extension DataChange {
    fileprivate var auditDetails: [AuditLine.Field] {
        switch kind {
        case .put(let tree, _): [("data", name), ("version", tree.digest.short)]
        case .remove(let version): [("data", name), ("version", version)]
        }
    }
}
