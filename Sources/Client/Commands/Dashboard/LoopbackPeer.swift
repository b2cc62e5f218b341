import Foundation
import Glibc

/// Finds the local user behind a TCP connection to 127.0.0.1, which has no `SO_PEERCRED`.
enum LoopbackPeer {
    /// The owner of the established socket from one port to another; `nil` if the kernel lists none.
    static func user(from peerPort: Int, to ownPort: Int) -> uid_t? {
        // The kernel prints an address as 32-bit words in the machine's byte order.
        let loopback = String(format: "%08X", UInt32(0x7F00_0001).bigEndian)
        let mapped = String(format: "%024X", UInt32(0xFFFF).bigEndian) + loopback
        for (table, host) in [("/proc/net/tcp", loopback), ("/proc/net/tcp6", mapped)] {
            let ends = [peerPort, ownPort].map { host + String(format: ":%04X", $0) }
            // Match only state 01 (established): closed sockets are listed as root's.
            let wanted = " \(ends[0]) \(ends[1]) 01 "
            guard let data = try? FileHandle(forReadingAtPath: table)?.readToEnd() else { continue }
            let rows = String(decoding: data, as: UTF8.self).split(separator: "\n")
            guard let row = rows.first(where: { $0.contains(wanted) }) else { continue }
            return row.split(separator: " ").dropFirst(7).first.flatMap { uid_t($0) }
        }
        return nil
    }
}
