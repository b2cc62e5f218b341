import ControlAPI
import Foundation
import Glibc
import OperatingSystem

/// A path on this machine, as the user wrote it.
package struct LocalPath {
    /// The path for messages.
    package let text: String
    /// The path for system calls.
    package let path: String

    /// Creates a path from `text`, which is absolute or relative to `folder`.
    package init(_ text: String, in folder: String = ".") {
        self.text = text
        path = text.isAbsolutePath || text.isEmpty || folder == "." ? text : "\(folder)/\(text)"
    }

    /// The folder in the XDG variable `name`; defaults to the path `usual` below `$HOME`.
    package static func base(_ name: String, or usual: String, _ variables: [String: String])
        -> String?
    {
        [variables[name], variables["HOME"].map { "\($0)/\(usual)" }].compactMap { $0 }.first(
            where: \.isAbsolutePath)
    }

    /// The file type (`S_IFMT`), following symlinks; `nil`, with `errno` set, on failure.
    package var type: mode_t? { Files.target(path).map { $0.st_mode & S_IFMT } }

    /// The absolute path without links.
    package var resolved: String? {
        guard let resolved = realpath(path, nil) else { return nil }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// The path's components without `.` and `..`; `nil` if it is absolute or leaves its folder.
    package var namesInsideFolder: [String]? {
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
    package var name: String? {
        if let last = names.last, last != ".." { return last }
        return resolved.flatMap { LocalPath($0).names.last }
    }

    /// The path's components, except empty ones and `.`.
    package var names: [String] {
        text.fields(separatedBy: "/").filter { !$0.isEmpty && $0 != "." }
    }

    /// An absolute path without `.` and extra slashes.
    package var normalized: String { "/" + names.joined(separator: "/") }

    /// The real path that an absolute path has, or would have if it were created.
    package var destination: String {
        resolved
            ?? LocalPath(path).names.reduce("/") { above, name in
                let next = name == ".." ? LocalPath(above).parent : LocalPath("\(above)/\(name)")
                return next.resolved ?? next.normalized
            }
    }

    /// The relative path from `folder` to this path, which must be absolute.
    package func way(from folder: String) -> String {
        let (own, other) = (names, LocalPath(folder).names)
        let shared = zip(own, other).prefix { $0 == $1 }.count
        let way = (other.dropFirst(shared).map { _ in ".." } + own.dropFirst(shared)).joined(
            separator: "/")
        return way.hasPrefix("-") ? "./\(way)" : way.nonEmpty ?? "."
    }

    /// The parent folder of this absolute path.
    package var parent: LocalPath { LocalPath("/" + names.dropLast().joined(separator: "/")) }

    /// An absolute path, and then each folder above it.
    package var ancestry: some Sequence<String> {
        sequence(first: normalized) { $0 == "/" ? nil : LocalPath($0).parent.path }
    }

    /// The path relative to `folder`, which must contain it.
    package func below(_ folder: String) -> String {
        names.dropFirst(LocalPath(folder).names.count).joined(separator: "/")
    }

    /// The target, if the path is a symlink.
    package var linkTarget: String? {
        try? FileManager.default.destinationOfSymbolicLink(atPath: path)
    }

    /// The paths in a folder, in order; none if it cannot be read.
    package var entries: [String] { Files.names(in: path).map { "\(path)/\($0)" } }

    /// The lines of a small file; none if it cannot be read.
    package var lines: [String] {
        String(decoding: content() ?? [], as: UTF8.self).split(whereSeparator: \.isNewline)
            .map(String.init)
    }

    /// The first bytes of a regular file.
    package func content(sizeBytesMax: Int = 1 << 20) -> [UInt8]? {
        type == S_IFREG ? Descriptor(path: path)?.read(upTo: sizeBytesMax).nonEmpty : nil
    }
}
