import CShims
import Glibc

/// Finds the files that a program on this machine has open for writing, such as its log.
struct LocalWriters {
    /// How many more times a merge pauses for a program that is about to close a file.
    private var pauseCount: Int
    /// For each real path, the links in `/proc` of the descriptors that write to it.
    private lazy var descriptors = Self.findDescriptors()
    private static let pauseMicroseconds: UInt32 = 10_000
    private static let sqliteMark = Array("SQLite format 3\0".utf8)

    init(pauseCount: Int = 50) { self.pauseCount = pauseCount }

    /// Whether a file stays open for writing.
    mutating func hold(_ file: LocalFile) -> Bool {
        guard let opened = file.folder.file.openFile(FileName(file.name)) else { return false }
        defer { withExtendedLifetime(opened) {} }
        while hasWriter(opened) {
            // Dashboards hold databases all day, and SQLite refuses to write to a replaced one.
            if opened.read(count: Self.sqliteMark.count, at: 0) == Self.sqliteMark { return false }
            guard pauseCount > 0 else { return true }
            pauseCount -= 1
            usleep(Self.pauseMicroseconds)
        }
        return false
    }

    /// Asks the file system, and the user's processes where that does not tell, as on NFS.
    private mutating func hasWriter(_ file: Descriptor) -> Bool {
        let answer = magpie_has_writer(file.number)
        guard answer < 0, let path = Files.linkTarget("/proc/self/fd/\(file.number)") else {
            return answer > 0
        }
        return descriptors[path]?.contains { Files.linkTarget($0) == path } ?? false
    }

    /// Reads only the links, since a file behind one may lie on a server that hangs.
    private static func findDescriptors() -> [String: [String]] {
        var found: [String: [String]] = [:]
        for process in Files.names(in: "/proc") where Int32(process) != nil {
            for number in Files.names(in: "/proc/\(process)/fd") {
                let link = "/proc/\(process)/fd/\(number)"
                guard let status = Files.status(link), status.st_mode & S_IWUSR != 0,
                    let path = Files.linkTarget(link)
                else { continue }
                found[path, default: []].append(link)
            }
        }
        return found
    }
}
