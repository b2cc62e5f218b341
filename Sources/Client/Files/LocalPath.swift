import ControlAPI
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
}
