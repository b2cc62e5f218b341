@testable import Lock
@testable import Model
@testable import Raft

/// Decodes the lock's messages for debugging, without verifying them.
package enum LockInspection {
    /// Describes a message.
    package static func describe(_ bytes: [UInt8]) -> String {
        guard let message = try? LockMessage(decoding: bytes) else { return "unreadable" }
        switch message {
        case .ofGeneration(let generation, let inner):
            return "generation \(generation): \(describe(inner.encoded))"
        case .raft(let message): return "raft term \(message.term) \(text(of: message.content))"
        case .request(let request): return "request \(text(of: request))"
        case .redirect(let leader): return "redirect to \(leader.map(short) ?? "nobody")"
        case .leaving: return "leaving"
        case .departed: return "departed"
        default: return "\(message)"
        }
    }

    private static func text(of content: RaftMessage.Content) -> String {
        guard
            case .append(let index, let term, let entries, let commit, let round, let quiescence) =
                content
        else { return "\(content)" }
        return
            "append after \(index):\(term), commit \(commit), round \(round), rest \(quiescence), "
            + "[\(entries.map(text).joined(separator: "; "))]"
    }

    private static func text(of entry: RaftEntry) -> String {
        guard case .command(let command) = entry.content else {
            return "\(entry.term) \(entry.content)"
        }
        guard let payload = try? LockEntryPayload(decoding: command) else {
            return "\(entry.term) unreadable"
        }
        return "\(entry.term) \(text(of: payload.request))"
    }

    private static func text(of request: LockRequest) -> String {
        "\(short(request.client))/\(request.boot.value & 0xFFFF)#\(request.sequence) "
            + request.operations.map(text).joined(separator: ", ")
    }

    private static func text(of operation: LockOperation) -> String {
        switch operation {
        case .openSession(let session, let kept, let last, _):
            "open \(session) keeping \(kept.map(\.description)) "
                + "after \(last?.description ?? "none")"
        case .expireSession(let session): "expire \(session)"
        case .acquire(let request, let session): "acquire \(request.task) for \(session)"
        case .release(let claim, let end, let quiescence):
            "release \(claim) after \(end.map { "\($0)" } ?? "nothing") resting \(quiescence)"
        case .close(let task, let token, let outcome, _):
            "close \(task) \(token?.description ?? "unclaimed") \(outcome.kind)"
        case .forget(let node): "forget \(short(node))"
        case .drop(let claim, let last): "drop \(claim) after \(last)"
        case .collect(let births): "collect \(births.count)"
        case .setLeaseLength(let length): "lease length \(length)"
        case .settleLeaseLength: "lease length settled"
        case .endRecovery: "recovered"
        case .changeRing(.eviction(let eviction)):
            "evict \(eviction.nodes.map(short).joined(separator: ", "))"
        case .changeRing(.rotation(let rotation)): "renew \(short(rotation.node))"
        }
    }

    private static func short(_ node: NodeID) -> String { String(node.description.prefix(4)) }
}
