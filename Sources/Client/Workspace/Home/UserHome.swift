import Console
import ControlAPI
import Model

/// The user's home folder, which `HOME` may name through a link.
package struct UserHome: Sendable {
    /// Its real path.
    let real: String
    /// The path in `HOME`, if that differs.
    let link: String?

    /// `nil` if `HOME` names no folder that a task could have.
    package init?(_ variables: [String: String]) {
        guard let named = variables["HOME"], named.isAbsolutePath,
            let real = LocalPath(named).resolved,
            SoftwareView.isFree(real), !real.lies(in: TaskFiles.directory)
        else { return nil }
        self.real = real
        link = LocalPath(named).normalized == real ? nil : LocalPath(named).normalized
    }

    /// The paths in the home that a word has inside, as `-I/home/me/inc` and lists do; otherwise the word.
    func pieces(of word: String) -> [String] {
        let starts = [link, real, "$HOME", "${HOME}"].compactMap { $0 }
        let text = VisiblePaths.path(in: word)
        guard starts.contains(where: { text.dropFirst().contains("\($0)/") }),
            LocalPath(text).type == nil
        else { return [word] }
        return text.split { $0.isWhitespace || ",=\"'".contains($0) }.map { piece in
            // An option of one letter, as in `-I` or `-o`.
            String(
                piece.first == "-" && name(of: String(piece.dropFirst(2))) != nil
                    ? piece.dropFirst(2) : piece)
        }
    }

    /// The part of a path that follows the home, as it is written; `nil` for any other path.
    ///
    /// `~/` and `$HOME/` count too, since a program or its shell may expand them.
    package func name(of path: String) -> String? {
        let starts = [link, real, "~", "$HOME", "${HOME}"].compactMap { $0 }
        return starts.first { path.hasPrefix("\($0)/") }.map {
            LocalPath(String(path.dropFirst($0.count))).names.joined(separator: "/")
        }
    }
}
