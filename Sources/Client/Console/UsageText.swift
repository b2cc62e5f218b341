package import ControlAPI
import Foundation

/// Formats tasks' resource usage.
package enum UsageText {
    /// A one-line summary of an ended task's resource usage.
    package static func line(_ usage: UsageView) -> String {
        let peak = usage.memoryPeak > 0 ? ", \(bytes(usage.memoryPeak)) of peak memory" : ""
        return "used \(seconds(usage.cpuSeconds)) of CPU time\(peak), read "
            + "\(bytes(usage.read)), wrote \(bytes(usage.written))"
    }

    /// Peak memory for a table; `-` if it is unknown.
    package static func peak(_ usage: UsageView?) -> String {
        usage.flatMap { $0.memoryPeak > 0 ? bytes($0.memoryPeak) : nil } ?? "-"
    }

    /// CPU time, such as `1.25 s`.
    package static func seconds(_ seconds: Double) -> String {
        String(format: seconds < 10 ? "%.2f s" : "%.0f s", seconds)
    }

    /// Formats a tree's size, as in `1.2 GiB in 3 entries`.
    package static func size(_ tree: TreeView) -> String {
        size(bytes: tree.sizeBytes, entries: tree.entries)
    }

    /// Formats a size and an entry count, as in `1.2 GiB in 3 entries`.
    package static func size(bytes: UInt64, entries: UInt64) -> String {
        "\(Self.bytes(bytes)) in \(entries == 1 ? "1 entry" : "\(entries) entries")"
    }

    /// A size such as `4G` or `1.5M`, in the largest unit that fits.
    package static func short(_ bytes: UInt64) -> String {
        for (unit, factor) in [("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10)] as [(String, UInt64)]
        where bytes >= factor {
            let (whole, rest) = bytes.quotientAndRemainder(dividingBy: factor)
            let tenths = rest * 10 / factor
            return tenths == 0 ? "\(whole)\(unit)" : "\(whole).\(tenths)\(unit)"
        }
        return "\(bytes)"
    }

    /// Formats a size in the best binary unit, such as MiB.
    package static func bytes(_ bytes: UInt64) -> String {
        let units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"]
        var number = Double(bytes)
        var unit = 0
        while number >= 1_000, unit < units.count - 1 {
            number /= 1_024
            unit += 1
        }
        return String(
            format: unit == 0 || number >= 10 ? "%.0f %@" : "%.1f %@", number, units[unit])
    }
}
