import Foundation

/// The memory of a running process, as the kernel reports it in `/proc/PID/status`.
struct ProcessMemory {
    /// All resident pages (`VmRSS`), including program text that processes share in the page cache.
    var residentMiB = 0.0
    /// The resident heap, stacks and modified data (`RssAnon`), which processes do not share, so
    /// each additional process costs this much.
    var anonymousMiB = 0.0
    /// The most that has been resident at once (`VmHWM`).
    var peakMiB = 0.0
}

extension ProcessMemory {
    /// Reads a process's memory use; all values are zero if the process has exited.
    init(of process: some BinaryInteger) {
        let status = (try? String(contentsOfFile: "/proc/\(process)/status", encoding: .utf8)) ?? ""
        let lines = status.split(separator: "\n").map { $0.split(whereSeparator: \.isWhitespace) }
        func mebibytes(_ key: Substring) -> Double {
            let kibibytes = lines.first { $0.first == key }?.dropFirst().first
            return (kibibytes.flatMap { Double($0) } ?? 0) / 1_024
        }
        self.init(
            residentMiB: mebibytes("VmRSS:"), anonymousMiB: mebibytes("RssAnon:"),
            peakMiB: mebibytes("VmHWM:"))
    }
}
