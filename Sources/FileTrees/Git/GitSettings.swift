/// The settings that let a task's Git see the working tree as the user's Git does.
///
/// A task has neither the user's nor the machine's Git config. Source: decision 144.
enum GitSettings {
    /// The file in an uploaded Git folder that holds the settings.
    static let name = Array("magpie-settings".utf8)
    /// The end of an uploaded config; Git skips the line where that file is missing.
    static let inclusion = Array("\n[include]\n\tpath = ".utf8) + name + [.newline]

    /// The keys that are sent: none of them holds a secret, or names a program other than Git LFS.
    private static let keys = [
        #"core\.(autocrlf|eol|safecrlf|filemode|symlinks|ignorecase|abbrev|quotepath)"#,
        #"status\.showuntrackedfiles"#, #"diff\.ignoresubmodules"#,
        #"filter\.lfs\.(clean|smudge|process|required)"#, #"lfs\.repositoryformatversion"#,
    ]
    /// Makes Git ignore a file's inode and ctime, which an upload does not keep.
    ///
    /// Otherwise it would read every file again, and `git reset --hard` would rewrite them all.
    private static let comparison = "[core]\n\tcheckStat = minimal\n\ttrustctime = false\n"

    /// The content of that file for a Git folder, from all of the user's config files.
    static func text(for folder: [UInt8], from git: GitProgram?) -> [UInt8] {
        let pattern = "^(\(keys.joined(separator: "|")))$"
        let records = try? git?.output(
            of: ["--git-dir=.", "config", "-z", "--get-regexp", pattern], in: folder)
        let settings = (records ?? []).split(separator: 0).map {
            setting(String(decoding: $0, as: UTF8.self))
        }
        return Array((settings.joined() + comparison).utf8)
    }

    /// Refuses a Git folder that goes without these settings, if Git would then take large files
    /// for their pointers.
    static func requireOwnFilter(in folder: [UInt8], config: [UInt8]) throws(FileTreeError) {
        guard Descriptor.workingDirectory.status(of: FileName(folder + "/lfs/objects".utf8)) != nil,
            !config.contains(Array(#"[filter "lfs"]"#.utf8))
        else { return }
        throw FileTreeError(
            .invalidPath,
            "a .git that is downloaded again gets none of your global settings, and "
                + "\(FileTreeError.quoted(folder)) needs those of Git LFS; run: git lfs install --local"
        )
    }

    /// Writes a key, which a line break and its value may follow, as a section of a config.
    private static func setting(_ record: String) -> String {
        let fields = record.split(separator: "\n", maxSplits: 1, omittingEmptySubsequences: false)
        let names = fields[0].split(separator: ".")
        let value = fields.dropFirst().map {
            let text = $0.replacing("\\", with: #"\\"#).replacing("\"", with: #"\""#)
            return " = \"\(text.replacing("\n", with: #"\n"#))\""
        }
        let section = names.dropLast().joined(separator: ".")
        return "[\(section)]\n\t\(names.suffix(1).joined())\(value.joined())\n"
    }
}
