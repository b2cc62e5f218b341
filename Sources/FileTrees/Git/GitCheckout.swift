/// The commit that a working tree has checked out.
package struct GitCheckout: Equatable, Sendable {
    /// The commit's full hash.
    package let commit: String
    /// Whether tracked files differ from the commit; files inside submodules are not compared.
    package let hasChanges: Bool

    /// Reads the checkout with Git; `nil` outside a repository, or before its first commit.
    package init?(of folder: String, environment: [String: String]) {
        let status = [
            "--no-optional-locks", "status", "--porcelain=v2", "--branch", "--no-ahead-behind",
            "--untracked-files=no", "--no-renames", "--ignore-submodules=dirty",
        ]
        guard let git = GitProgram(environment: environment),
            let lines = try? git.output(of: status, in: Array(folder.utf8)).split(
                separator: .newline),
            case let heading = "# branch.oid ".utf8,
            let name = lines.first(where: { $0.starts(with: heading) })?.dropFirst(heading.count),
            name.allSatisfy("0123456789abcdef".utf8.contains)
        else { return nil }
        commit = String(decoding: name, as: UTF8.self)
        hasChanges = lines.contains { $0.first != UInt8(ascii: "#") }
    }
}
