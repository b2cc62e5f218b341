import ControlAPI

/// A count of files and the first few of them, for a one-line summary.
struct NamedFiles {
    private(set) var first: [String] = []
    private(set) var count = 0
    /// The folders that hold the files' backups.
    private var folders: [String] = []

    private static let namedCountMax = 3

    mutating func add(_ text: @autoclosure () -> String, in folder: String? = nil) {
        if let folder, !folders.contains(folder) { folders.append(folder) }
        if first.count < Self.namedCountMax { first.append(text()) }
        count += 1
    }

    /// The list; `nil` if it is empty.
    var text: String? { count == 0 ? nil : first.listed(of: count) }

    /// Where the backups are.
    var place: String { folders.map(LocalUser.current.shown).distinct.joined(separator: " and ") }
}
