import Console
import OperatingSystem

/// Finds the shared libraries of programs with `ldd`.
enum SharedLibraries {
    /// The paths of the libraries that the ELF files among `files` load; blocks the thread.
    static func of(_ files: [String], variables: [String: String]) -> [String] {
        let programs = files.filter {
            LocalPath($0).content(sizeBytesMax: 4) == [0x7F] + "ELF".utf8
        }
        guard !programs.isEmpty,
            let run = try? ProgramResult(
                running: ["/usr/bin/ldd"] + programs,
                environment: variables.filter { $0.key == "LD_LIBRARY_PATH" })
        else { return [] }
        // Parse `ldd` lines such as "libz.so.1 => /lib/libz.so.1 (0x00007f5c)".
        return String(decoding: run.output, as: UTF8.self).split(separator: "\n").compactMap {
            guard let start = $0.firstRange(of: " => /"), let end = $0.ranges(of: " (0x").last,
                start.upperBound <= end.lowerBound
            else { return nil }
            return "/" + $0[start.upperBound..<end.lowerBound]
        }
    }
}
