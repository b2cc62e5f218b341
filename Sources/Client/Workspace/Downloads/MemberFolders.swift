import Console
import ControlAPI
import FileTrees
import Model

/// Gives each member of an array a folder of its own, named by its values, for `--apart`.
final class MemberFolders {
    private let top: String
    private let grid: Grid?
    /// The members whose values an earlier member has too.
    private lazy var repeats: Set<UInt32> = {
        guard let grid else { return [] }
        var seen: Set<String> = []
        return Set((1...UInt32(grid.count)).filter { !seen.insert(Self.name(grid, $0)).inserted })
    }()

    /// The longest name before its `member=N`; file systems allow 255 bytes.
    private static let sizeBytesMax = 230

    init(in top: String, grid: Grid?) { (self.top, self.grid) = (top, grid) }

    /// The folder of the members with these indices, with a slash at its end.
    ///
    /// - Throws: `ClientFailure` if that is a link, which some task may have made.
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

    /// The folder of a task that is one of several.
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

    /// Such as `lr=0.1,seed=3`; it begins with a letter or `_`, so it is never `..` or an option.
    private static func name(_ grid: Grid, _ index: UInt32) -> String {
        zip(grid.names, grid.values(of: index)).map { "\($0)=\(escaped($1))" }.joined(
            separator: ",")
    }

    /// Writes `/`, `%` and the characters that a terminal would act on as `%2F` and the like.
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
