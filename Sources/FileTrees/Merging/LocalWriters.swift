import CShims
import Glibc

/// Finds the files that a program on this machine has open for writing, such as its log.
struct LocalWriters {
    /// How many more times a merge pauses for a program that is about to close a file.
    private var pauseCount = 50
    private static let pauseMicroseconds: UInt32 = 10_000
    private static let sqliteMark = Array("SQLite format 3\0".utf8)

    /// Whether a file stays open for writing; `false` where the file system does not tell.
    mutating func hold(_ file: LocalFile) -> Bool {
        guard let opened = file.folder.file.openFile(FileName(file.name)) else { return false }
        defer { withExtendedLifetime(opened) {} }
        while magpie_has_writer(opened.number) != 0 {
            // Dashboards hold databases all day, and SQLite refuses to write to a replaced one.
            if opened.read(count: Self.sqliteMark.count, at: 0) == Self.sqliteMark { return false }
            guard pauseCount > 0 else { return true }
            pauseCount -= 1
            usleep(Self.pauseMicroseconds)
        }
        return false
    }
}
