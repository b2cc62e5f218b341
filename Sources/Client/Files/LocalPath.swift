import ControlAPI
import Foundation
import Glibc

/// A path on this machine, as the user wrote it.
struct LocalPath {
    let text: String
    /// The path for system calls.
    let path: String

    /// Names a path that is absolute or relative to `folder`.
    init(_ text: String, in folder: String = ".") {
        self.text = text
        path = text.isAbsolutePath || text.isEmpty || folder == "." ? text : "\(folder)/\(text)"
    }

    /// The `S_IFMT` bits of what the path leads to; `nil`, with `errno` set, if it leads nowhere.
    var type: mode_t? {
        var status = stat()
        return stat(path, &status) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// The absolute path without links.
    var resolved: String? {
        guard let resolved = realpath(path, nil) else { return nil }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// Its names without `.` and `..`; `nil` if it is absolute or leaves its folder.
    var namesInsideFolder: [String]? {
        guard !text.isAbsolutePath else { return nil }
        var names: [String] = []
        for name in self.names {
            if name != ".." {
                names.append(name)
            } else if names.popLast() == nil {
                return nil
            }
        }
        return names
    }

    /// The name of the file or folder itself; `nil` for the root directory.
    var name: String? {
        if let last = names.last, last != ".." { return last }
        return resolved.flatMap { LocalPath($0).names.last }
    }

    /// The parts between its slashes, except empty ones and `.`.
    var names: [String] { text.fields(separatedBy: "/").filter { !$0.isEmpty && $0 != "." } }

    /// An absolute path without `.` and extra slashes.
    var normalized: String { "/" + names.joined(separator: "/") }

    /// An absolute path without its last name.
    var parent: LocalPath { LocalPath("/" + names.dropLast().joined(separator: "/")) }

    /// The rest of a path that lies in `folder`.
    func below(_ folder: String) -> String {
        names.dropFirst(LocalPath(folder).names.count).joined(separator: "/")
    }

    /// Where it points, if it is a link.
    var linkTarget: String? { try? FileManager.default.destinationOfSymbolicLink(atPath: path) }

    /// The paths in a folder, in order; none if it cannot be read.
    var entries: [String] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        return names.sorted().map { "\(path)/\($0)" }
    }

    /// The lines of a small file; none if it cannot be read.
    var lines: [String] {
        String(decoding: content() ?? [], as: UTF8.self).split(whereSeparator: \.isNewline)
            .map(String.init)
    }

    /// The first bytes of a regular file.
    func content(sizeBytesMax: Int = 1 << 20) -> [UInt8]? {
        guard type == S_IFREG, let file = FileHandle(forReadingAtPath: path) else { return nil }
        defer { try? file.close() }
        return (try? file.read(upToCount: sizeBytesMax)).map { Array($0) }
    }
}
