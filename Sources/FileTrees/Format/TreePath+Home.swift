import Model

/// The paths in a task's trees that stand for files outside its project.
extension TreePath {
    /// The folder in a task's inputs and outputs that stands for the submitter's home directory.
    package static let taskHome = TreePath(unchecked: Array(TaskFiles.homeFolder.utf8))
    /// The folder in a task's outputs that stands for `/`.
    package static let outside = TreePath(unchecked: Array(TaskFiles.outsideFolder.utf8))
    /// The folder in a task's outputs with what it wrote into installed folders and data sets.
    package static let held = TreePath(unchecked: outside.bytes + TaskFiles.heldFolder.utf8)
    /// The folders in which experiment trackers keep their own records.
    package static let trackerFolders = ["wandb", "swanlog", ".neptune", ".cometml-runs"]

    /// Parts of the names that programs give to what they can make again, or keep only as a diary.
    private static let traces = ["cache", "history", "-hsts", "lesshst", "viminfo"].map {
        Array($0.utf8)
    }

    /// Whether the path lies in `taskHome` or in `outside`.
    package var isBeyondProject: Bool {
        Self.taskHome.contains(self) || Self.outside.contains(self)
    }

    /// The path for messages: from `~` if it lies in `taskHome`, and from `/` in `outside`.
    package var shownFromHome: String {
        if let rest = relative(to: .outside) { return "/\(rest)" }
        guard Self.taskHome.contains(self) else { return description }
        return "~" + String(decoding: bytes.dropFirst(Self.taskHome.bytes.count), as: UTF8.self)
    }

    /// Whether a name begins with a dot, as those of settings and caches do.
    package var isHidden: Bool {
        names.dropFirst(isBeyondProject ? 1 : 0).contains { $0.first == .dot }
    }

    /// Whether the path is a tool's own record, on which no result depends.
    package var isToolRecord: Bool {
        isHidden && !isLastingDatabase || isBytecode
            || names.contains { Self.trackerFolders.contains(String(decoding: $0, as: UTF8.self)) }
    }

    /// Whether the name is a database's, outside caches and temporary folders; its rows are results even below a dot name.
    package var isLastingDatabase: Bool {
        let text = "\(self)".lowercased()
        let below = text.split(separator: "/").dropFirst(isBeyondProject ? 1 : 0).drop {
            $0.first != "."
        }
        return [".db", ".duckdb", ".sqlite", ".sqlite3"].contains(where: text.hasSuffix)
            && !below.contains { $0 == "tmp" || $0.contains("cache") || $0.contains("history") }
    }

    /// Whether a path in `taskHome` is no result: bytecode, or a cache or a history below a dot name.
    ///
    /// The last name must end that way, since `cache.db` or `history.csv` may well hold results.
    package var isTraceInHome: Bool {
        let below = names.dropFirst().drop { $0.first != .dot }.map { $0.map { $0 | 0x20 } }
        return isBytecode
            || Self.traces.contains { trace in
                below.dropLast().contains { $0.contains(trace) }
                    || below.last.map { Array($0.suffix(trace.count)) } == trace
            }
    }

    /// Whether the path is one of the `named` ones, lies in it, or only adds an ending such as `.csv`.
    package func belongs(toAnyOf named: [TreePath]) -> Bool {
        named.contains { bytes.starts(with: $0.bytes) }
    }
}
