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

    /// A table with a row per GPU; a node that reports no GPU details gets a single row.
    package static func table(of nodes: [NodeView], shortensIDs: Bool = false) -> Table {
        var table = Table(header: ["NODE", "GPU", "MODEL", "MEMORY", "USE", "USED BY"])
        for node in nodes where node.state.isMember {
            if node.gpus == nil, let count = node.resources?[ResourceCounts.gpu] {
                table.rows.append([
                    node.name, "-", "-", "-", "-",
                    "tasks hold \(count.used) of \(count.total); the node tells no more",
                ])
            }
            for gpu in node.gpus ?? [] {
                let task = gpu.task.map { id in
                    "task \(shortensIDs ? ShortID.of(id) : id)"
                        + (gpu.submitter.map { " of \($0)" } ?? "")
                        + (gpu.idleText.map { ", \($0)" } ?? "")
                }
                let users = [task, gpu.outside.map { "\(gpu.busy ? "busy" : "outside"): \($0)" }]
                    .compactMap { $0 }
                let memory = [gpu.used, gpu.memory].map { $0.map(UsageText.short) ?? "-" }.joined(
                    separator: "/")
                table.rows.append([
                    node.name, gpu.name, gpu.model ?? "-", memory, use(of: [gpu]) ?? "-",
                    users.isEmpty ? "-" : users.joined(separator: "; "),
                ])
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
        let figures = [
            use(of: now).map { "\($0) use now" }
                ?? usage.meanPercent.map { "\($0)% use on average" },
            memory(of: now).map { "\($0) now" }
                ?? usage.memoryPeak.map { "\(UsageText.bytes($0)) at peak" },
        ].compactMap { $0 }
        return usage.text + (figures.isEmpty ? "" : ": " + figures.joined(separator: ", "))
    }
}
