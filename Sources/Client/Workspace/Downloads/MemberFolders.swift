import Console
import ControlAPI
import FileTrees
import Model

/// Gives each array member a folder of its own, named after its grid values, for `--apart`.
final class MemberFolders {
    private let top: String
    private let grid: Grid?
    /// The array members whose grid values duplicate those of an earlier member.
    private lazy var repeats: Set<UInt32> = {
        guard let grid else { return [] }
        var seen: Set<String> = []
        return Set((1...UInt32(grid.count)).filter { !seen.insert(Self.name(grid, $0)).inserted })
    }()

    /// The longest folder name, leaving room for a `member=N` suffix within the 255-byte limit.
    private static let sizeBytesMax = 230

    init(in top: String, grid: Grid?) { (self.top, self.grid) = (top, grid) }

    /// The folder for the array members with these indices, with a trailing slash.
    ///
    /// - Throws: `ClientFailure` if the path is a symlink, which a task may have planted.
    func path(ofMembers indices: String) throws -> String {
        var name = "members=" + indices.prefix(Self.sizeBytesMax)
        if let index = UInt32(indices) {
            let whole = grid.map { Self.name($0, index) } ?? ""
            var cut = String.UnicodeScalarView(whole.unicodeScalars.prefix(Self.sizeBytesMax))
            while String(cut).utf8.count > Self.sizeBytesMax { cut.removeLast() }
            let isUnique = !whole.isEmpty && String(cut) == whole && !repeats.contains(index)
            name = isUnique ? whole : (whole.isEmpty ? "" : "\(String(cut)),") + "member=\(index)"
        }
        return try Self.path(named: name, in: top)
    }

    /// The folder for one task, when several tasks are copied with `--apart`.
    static func path(of task: TaskView, in top: String) throws -> String {
        try path(named: (task.name.map { "\($0)-" } ?? "") + task.id.suffix(12), in: top)
    }

    private static func path(named name: String, in top: String) throws -> String {
        let path = top + (top.utf8.last == UInt8(ascii: "/") ? "" : "/") + name
        guard LocalPath(path).linkTarget == nil else {
            throw ClientFailure("--apart: \(path) is a link; remove it, or name another folder")
        }
        return path + "/"
    }

    /// A folder name like `lr=0.1,seed=3`; it starts with a letter or `_`, never `..` or `-`.
    private static func name(_ grid: Grid, _ index: UInt32) -> String {
        zip(grid.names, grid.values(of: index)).map { "\($0)=\(escaped($1))" }.joined(
            separator: ",")
    }

    /// Percent-encodes `/`, `%` and terminal control characters.
    private static func escaped(_ value: String) -> String {
        value.unicodeScalars.map { scalar in
            let text = String(scalar)
            guard "/%\\".unicodeScalars.contains(scalar) || TerminalText.escaped(text) != text
            else {
                return text
            }
            return text.utf8.map { ($0 < 16 ? "%0" : "%") + String($0, radix: 16, uppercase: true) }
                .joined()
        }.joined()
    }
}
