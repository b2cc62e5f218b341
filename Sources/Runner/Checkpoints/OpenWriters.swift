import FileTrees
import Glibc

/// The files in a folder that a container's processes have open or mapped for writing.
struct OpenWriters {
    /// The files with a writable descriptor or a writable shared mapping.
    private(set) var paths: Set<TreePath> = []
    /// The files with a writable shared mapping, which can change without a new timestamp.
    private(set) var mapped: Set<TreePath> = []

    /// Finds the files that `processes` have open for writing, from the container paths in `/proc`.
    init(among processes: [pid_t], in folder: CheckpointFolder) {
        let names = folder.names
        func inFolder(_ name: some Collection<UInt8>) -> TreePath? {
            names.path(of: name).flatMap { folder.contains($0) ? $0 : nil }
        }
        for process in processes {
            _ = Files.forEachEntry(in: "/proc/\(process)/fd") { number, _ in
                let link = "/proc/\(process)/fd/\(number)"
                // The mode of the `/proc` fd symlink shows whether the file is open for writing.
                guard let status = Files.status(link), status.st_mode & S_IWUSR != 0,
                    let path = inFolder(Self.target(of: link))
                else { return }
                paths.insert(path)
            }
            let maps = Files.read("/proc/\(process)/maps") ?? []
            mapped.formUnion(
                maps.split(separator: Self.newline).compactMap(Self.writableFile).compactMap(
                    inFolder))
        }
        paths.formUnion(mapped)
    }

    private static let newline = UInt8(ascii: "\n")

    /// A symlink's target, as bytes, since a name need not be valid UTF-8.
    private static func target(of link: String) -> [UInt8] {
        Descriptor.workingDirectory.linkTarget(of: FileName(link)) ?? []
    }

    /// The path in a `/proc/PID/maps` line, if that is a writable shared mapping.
    private static func writableFile(_ line: ArraySlice<UInt8>) -> [UInt8]? {
        let rights = line.drop { $0 != UInt8(ascii: " ") }.dropFirst().prefix(4)
        guard rights.contains(UInt8(ascii: "w")), rights.last == UInt8(ascii: "s") else {
            return nil
        }
        return Array(line.drop { $0 != UInt8(ascii: "/") })
            .replacing(#"\012"#.utf8, with: [newline])
    }
}
