package import ControlAPI
import Model

/// Formats GPUs and their use.
package enum GPUText {
    /// Summarizes the GPUs, as in `4 × A100 80G`; `nil` unless their models are known.
    package static func summary(_ gpus: [GPUView]) -> String? {
        let kinds = gpus.compactMap { gpu in
            gpu.model.map { $0 + (gpu.memory.map { " \(($0 + 1 << 29) >> 30)G" } ?? "") }
        }
        guard !kinds.isEmpty, kinds.count == gpus.count else { return nil }
        return Set(kinds).sorted().map { kind in "\(kinds.count { $0 == kind }) × \(kind)" }.joined(
            separator: ", ")
    }

    /// A table with a row per GPU and per part; a node that reports no GPU details gets a single row.
    package static func table(of nodes: [NodeView], shortensIDs: Bool = false) -> Table {
        var table = Table(header: ["NODE", "GPU", "MODEL", "MEMORY", "USE", "USED BY"])
        func name(_ id: String, _ submitter: String?) -> String {
            "task \(shortensIDs ? ShortID.of(id) : id)" + (submitter.map { " of \($0)" } ?? "")
        }
        for node in nodes where node.state.isMember {
            if node.gpus == nil, let count = node.resources?[ResourceCounts.gpu] {
                table.rows.append([
                    node.name, "-", "-", "-", "-",
                    "tasks hold \(count.used) of \(count.total); the node tells no more",
                ])
            }
            for gpu in node.gpus ?? [] {
                let shared = gpu.parts.map {
                    "\($0.count) part\($0.count == 1 ? "" : "s"), "
                        + "\(UsageText.short($0.map(\.memory).reduce(0) { $0 &+ $1 })) in all"
                }
                let task = (shared ?? gpu.task.map { name($0, gpu.submitter) }).map {
                    $0 + (gpu.idleText.map { ", \($0)" } ?? "")
                }
                let users = [task, gpu.outside.map { "\(gpu.busy ? "busy" : "outside"): \($0)" }]
                    .compactMap { $0 }
                table.rows.append([
                    node.name, gpu.name, gpu.model ?? "-", ratio(gpu.used, gpu.memory),
                    use(of: [gpu]) ?? "-",
                    users.isEmpty ? "-" : users.joined(separator: "; "),
                ])
                table.rows += (gpu.parts ?? []).map {
                    [
                        node.name, gpu.name, "part", ratio($0.used, $0.memory), "-",
                        name($0.task, $0.submitter) + ($0.isExceeded ? ", over its part" : ""),
                    ]
                }
            }
        }
        return table
    }

    /// The GPUs' mean utilization.
    package static func use(of gpus: [GPUView]) -> String? {
        gpus.compactMap(\.percent).nonEmpty.map { "\($0.reduce(0, +) / UInt64($0.count))%" }
    }

    /// The total memory in use on the GPUs.
    package static func memory(of gpus: [GPUView]) -> String? {
        gpus.compactMap(\.used).nonEmpty.map { UsageText.bytes($0.reduce(0, +)) }
    }

    /// A task's GPUs, with their current or overall use.
    package static func line(_ usage: GPUUsageView, now: [GPUView] = []) -> String {
        let work: String? =
            use(of: now).map { "\($0) use now" }
            ?? usage.meanPercent.map { "\($0)% use on average" }
        let size: String? =
            memory(of: now).map { "\($0) now" }
            ?? usage.memoryPeak.map { "\(UsageText.bytes($0)) at peak" }
        let figures = [work, size].compactMap { $0 }
        return usage.text + (figures.isEmpty ? "" : ": " + figures.joined(separator: ", "))
    }

    /// Which size to ask for, if a task has exceeded its part or left most of a whole GPU unused.
    package static func advice(for task: TaskView, now: [GPUView] = []) -> String? {
        guard let usage = task.array?.gpuPeak ?? task.gpus, let card = usage.cardMemory,
            let peak = usage.memoryPeak ?? now.first?.used
        else { return nil }
        let option = "--gpu-memory \(part(forPeak: peak, onCard: card))"
        let subject = task.array == nil ? "it" : "its largest member"
        if let asked = task.spec?.gpuMemory {
            return peak > asked
                ? "\(subject) has used more than its part of the GPU; ask for \(option)" : nil
        }
        // A task that failed may not have reached its peak, and an idle card has some memory in use.
        guard task.state == .complete, task.ranks == nil, peak < card / 4,
            peak >> 20 >= Resources.gpuParts.lowerBound
        else { return nil }
        return
            "\(subject) used \(UsageText.short(peak)) of the GPU's \(UsageText.short(card)); with \(option) "
            + "in place of --gpus 1, several such tasks share a card"
    }

    /// The `--gpu-memory` to advise for a peak, in bytes.
    package static func part(forPeak peak: UInt64, onCard card: UInt64?) -> String {
        Resources.gpuPart(forPeak: peak >> 20, onCard: card.map { UInt32(clamping: $0 >> 20) })
    }

    private static func ratio(_ used: UInt64?, _ total: UInt64?) -> String {
        [used, total].map { $0.map(UsageText.short) ?? "-" }.joined(separator: "/")
    }
}
