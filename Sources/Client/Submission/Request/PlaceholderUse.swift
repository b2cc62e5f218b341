import Console
import ControlAPI
import Foundation
import Glibc
import Model

/// What `{}` means in a command (`Docs/Internals/Decisions/0092`).
struct PlaceholderUse {
    let command: [String]

    static let indexVariable = "MAGPIE_ARRAY_INDEX"

    /// Programs to which `{}` means something of its own.
    private static let users: Set = ["find", "fd", "xargs", "parallel", "jq", "client"]
    /// How many of the local files that the command names are searched, and how much of each.
    private static let fileCountMax = 4
    private static let searchedSizeBytesMax = 8 << 20

    /// Whether an argument is exactly `{}`.
    var isArgument: Bool { command.contains(ArrayEntries.placeholder) }

    /// Whether one of the command's programs reads `{}` itself.
    var isOwn: Bool {
        command.compactMap { $0.fields(separatedBy: "/").last }.contains(where: Self.users.contains)
    }

    /// Whether the command, or a local file that it names, takes the index from the variable.
    var readsIndex: Bool {
        command.contains { $0.contains(Self.indexVariable) }
            || command.filter { LocalPath($0).type == S_IFREG }.prefix(Self.fileCountMax).contains {
                let start = LocalPath($0).content(sizeBytesMax: Self.searchedSizeBytesMax)
                return Data(start ?? []).range(of: Data(Self.indexVariable.utf8)) != nil
            }
    }

    /// Advice for a command in which `{}` is not replaced as its user may expect.
    func hint(for spec: SpecView, hasEntries: Bool, isJob: Bool) -> String? {
        guard !isOwn else { return nil }
        if !hasEntries, isArgument, spec.indexArgument != true {
            return "{} stays as it is without --each-line"
                + (spec.array == nil ? "" : "; a member's index is in $MAGPIE_ARRAY_INDEX")
        }
        guard let word = longerWord(skipsScripts: spec.indexArgument == true),
            hasEntries || spec.array != nil && !isJob && !readsIndex
        else { return nil }
        let variable = hasEntries ? "MAGPIE_ENTRY" : Self.indexVariable
        return "{} stays as it is in \(Shell.quoted(word)), since only an argument that is "
            + "exactly {} is replaced; use sh -c with \"$\(variable)\" to build other words"
    }

    /// The first argument of which `{}` is only a part; an inline script follows `-c` or `-e`.
    func longerWord(skipsScripts: Bool) -> String? {
        zip([""] + command, command).first { before, word in
            word != ArrayEntries.placeholder && word.contains(ArrayEntries.placeholder)
                && !(skipsScripts && ["-c", "-e"].contains(before))
        }?.1
    }
}
