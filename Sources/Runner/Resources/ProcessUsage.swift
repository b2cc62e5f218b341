import CShims
import Glibc

/// The resource usage of one process, including its reaped children.
struct ProcessUsage {
    let cpuMicroseconds: UInt64
    /// The resident memory, shared pages included.
    let memoryBytes: UInt64
    let readBytes: UInt64
    let writtenBytes: UInt64

    init?(_ process: pid_t) {
        guard let status = Files.text("/proc/\(process)/stat") else { return nil }
        let transfers = Files.text("/proc/\(process)/io") ?? ""
        self.init(
            status: status, transfers: transfers,
            ticksPerSecond: UInt64(sysconf(Int32(_SC_CLK_TCK))),
            pageSizeBytes: UInt64(sysconf(Int32(_SC_PAGESIZE))))
    }

    /// The fields of `/proc/PID/stat` from 3 on, after the name, which may contain any character.
    static func fields(of status: String) -> [Substring] {
        guard let name = status.lastIndex(of: ")") else { return [] }
        return status[status.index(after: name)...].split(separator: " ")
    }

    /// A process's age, including system suspend, accurate to one kernel tick.
    ///
    /// Source: proc(5), `/proc/PID/stat`, field 22.
    static func age(of process: pid_t) -> Duration? {
        let fields = fields(of: Files.text("/proc/\(process)/stat") ?? "")
        let ticksPerSecond = Int64(sysconf(Int32(_SC_CLK_TCK)))
        guard fields.count > 19, let ticks = Int64(fields[19]), ticksPerSecond > 0 else {
            return nil
        }
        return .nanoseconds(magpie_boottime() - ticks * (1_000_000_000 / ticksPerSecond))
    }

    /// Parses `/proc/PID/stat` (fields 14 to 17 and 24) and `/proc/PID/io`; see proc(5).
    init?(status: String, transfers: String, ticksPerSecond: UInt64, pageSizeBytes: UInt64) {
        let fields = ProcessUsage.fields(of: status)
        guard ticksPerSecond > 0, fields.count > 21, fields[0] != "Z" else { return nil }
        let ticks = (11...14).reduce(0 as UInt64) { $0 &+ (UInt64(fields[$1]) ?? 0) }
        cpuMicroseconds = ticks &* (1_000_000 / ticksPerSecond)
        memoryBytes = (UInt64(fields[21]) ?? 0) &* pageSizeBytes
        func transfer(_ name: String) -> UInt64 {
            for line in transfers.split(separator: "\n") where line.hasPrefix(name) {
                return UInt64(line.dropFirst(name.count)) ?? 0
            }
            return 0
        }
        readBytes = transfer("read_bytes: ")
        writtenBytes = transfer("write_bytes: ")
    }
}
