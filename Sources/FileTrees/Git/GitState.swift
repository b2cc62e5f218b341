extension TreePath {
    /// Whether this file in the top `.git` holds `HEAD`, a branch or the stash.
    ///
    /// A task that has changed one may have rewritten the working tree, as `git stash` does.
    package var isGitState: Bool {
        guard bytes.starts(with: ".git/".utf8) else { return false }
        let names = self.names.dropFirst().map { String(decoding: $0, as: UTF8.self) }
        guard let start = names.firstIndex(where: ["refs", "logs", "worktrees"].contains) else {
            return ["HEAD", "tables.list"].contains(names.last)
        }
        return names[start...] == ["refs", "stash"]
            || names[start...].starts(with: ["refs", "heads"]) && names.count > start + 2
    }

    /// Whether this is a file in the top `.git` into which `git gc` moves branches and tags.
    package var isPackedRefs: Bool {
        bytes.starts(with: ".git/".utf8) && name.elementsEqual("packed-refs".utf8)
    }
}

extension GitCheckout {
    /// The tracked files below a folder, unless `commit` is its checked-out commit or an ancestor of that.
    package static func trackedFiles(
        in folder: String, ifApartFrom commit: String, environment: [String: String]
    ) -> Set<TreePath> {
        guard commit.allSatisfy(\.isHexDigit), let git = GitProgram(environment: environment),
            case let top = Array(folder.utf8),
            // This fails if the repository lacks the commit.
            (try? git.output(of: ["rev-list", "-1", commit, "^HEAD", "--"], in: top)) != [],
            let names = try? git.output(of: ["ls-files", "-z"], in: top)
        else { return [] }
        return Set(names.split(separator: 0).map { TreePath(unchecked: Array($0)) })
    }
}
