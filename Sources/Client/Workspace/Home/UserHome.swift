import Console
import ControlAPI
import Model

/// The user's home folder; the path in `HOME` may reach it through a symlink.
package struct UserHome: Sendable {
    /// The home folder's path with symlinks resolved.
    let real: String
    /// The path in `HOME`, if it differs from the resolved path.
    let link: String?

    /// Reads `HOME`; `nil` if it is not a folder that could serve as a task's home.
    package init?(_ variables: [String: String]) {
        guard let named = variables["HOME"], named.isAbsolutePath,
            let real = LocalPath(named).resolved,
            SoftwareView.isFree(real), !real.lies(in: TaskFiles.directory)
        else { return nil }
        self.real = real
        link = LocalPath(named).normalized == real ? nil : LocalPath(named).normalized
    }

    /// Splits a word with embedded home paths, such as `-I/home/me/inc` or a comma-separated list,
    /// so that each path stands alone.
    ///
    /// Any other word is returned whole.
    func pieces(of word: String) -> [String] {
        let starts = [link, real, "$HOME", "${HOME}"].compactMap { $0 }
        let text = VisiblePaths.path(in: word)
        guard starts.contains(where: { text.dropFirst().contains("\($0)/") }),
            LocalPath(text).type == nil
        else { return [word] }
        let words = text.split { $0.isWhitespace || "\"'".contains($0) }
        return words.flatMap { ArgumentPaths.fields(of: String($0)) }.map { piece in
            // Strip a one-letter option, such as `-I` or `-o`, from the front of a path.
            let rest = String(piece.dropFirst(2))
            return piece.first == "-" && name(of: rest) != nil ? rest : piece
        }
    }

    /// Whether `path` lies in the home, and has a name there that begins with a dot.
    func isHidden(_ path: String) -> Bool { name(of: path).map { "/\($0)".contains("/.") } == true }

    /// `path` relative to the home folder, without resolving it; `nil` if it is outside the home.
    ///
    /// `~/` and `$HOME/` are recognized too, since a program or its shell may expand them.
    package func name(of path: String) -> String? {
        let starts = [link, real, "~", "$HOME", "${HOME}"].compactMap { $0 }
        return starts.first { path.hasPrefix("\($0)/") }.map {
            LocalPath(String(path.dropFirst($0.count))).names.joined(separator: "/")
        }
    }
}
