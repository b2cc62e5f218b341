import Workspace
import Console
import ControlAPI
import Foundation
import Glibc
import Model

/// What `{}` means in a command (`Docs/Internals/Decisions/0092`).
struct PlaceholderUse {
    let command: [String]
    var isProject = false

    static let indexVariable = "MAGPIE_ARRAY_INDEX"

    /// Programs that interpret `{}` themselves.
    private static let users: Set = ["find", "fd", "xargs", "parallel", "jq", "client", "magpie"]
    /// Limits on searching the local files in a command: how many files, and how much of each.
    private static let fileCountMax = 4
    private static let searchedSizeBytesMax = 8 << 20

    /// Whether an argument is exactly `{}`.
    var isArgument: Bool { command.contains(ArrayEntries.placeholder) }

    /// Whether a program in the command gives `{}` its own meaning, as `find` and `xargs` do.
    var isOwn: Bool {
        command.compactMap { $0.fields(separatedBy: "/").last }.contains(where: Self.users.contains)
    }

    /// Whether the command, or a local file that it names, mentions `MAGPIE_ARRAY_INDEX`.
    var readsIndex: Bool { mentions(Self.indexVariable) }

    /// Whether an array in a project should replace `{}` inside longer arguments, as in
    /// `out-{}.txt`.
    ///
    /// False if any of those arguments is an inline script or JSON.
    var isInWords: Bool {
        let places = command.indices.filter {
            command[$0] != ArrayEntries.placeholder
                && command[$0].contains(ArrayEntries.placeholder)
                && !command[$0].contains(where: \.isWhitespace)
        }
        return !isOwn && !places.isEmpty
            && !places.contains { place in
                let program =
                    command[..<place].last { !$0.hasPrefix("-") }.flatMap { LocalPath($0).name }
                    ?? ""
                return command[place].contains("\":")
                    || UploadPlan.interpreters.contains(String(program.prefix { !$0.isNumber }))
                        && ["-c", "-e"].contains(command[place - 1])
            }
    }

    /// Whether `name` occurs in the command, or near the start of a local file in the command.
    func mentions(_ name: String) -> Bool {
        command.contains { $0.contains(name) }
            || command.filter { LocalPath($0).type == S_IFREG }.prefix(Self.fileCountMax).contains {
                let start = LocalPath($0).content(sizeBytesMax: Self.searchedSizeBytesMax) ?? []
                return Data(start).range(of: Data(name.utf8)) != nil
            }
    }

    /// A hint for a command with a placeholder, such as `{}`, that will not be replaced as the user
    /// may expect.
    func hint(for spec: SpecView, hasEntries: Bool, isJob: Bool) -> String? {
        if let names = try? spec.checkedGrid().names.nonEmpty {
            let used = command.filter { !$0.contains(where: \.isWhitespace) }.flatMap {
                $0.matches(of: /\$?\{[\w.-]*\}/)
            }
            return used.map(\.output).first {
                $0.first == "{" && !isOwn && !names.contains(String($0.dropFirst().dropLast()))
            }
            .map {
                "\($0) stays as it is, since --grid names only \(names.joined(separator: ", "))"
            }
        }
        guard !isOwn else { return nil }
        if !hasEntries, isArgument, spec.indexArgument != true {
            return "{} stays as it is without --each-line"
                + (spec.array == nil ? "" : "; a member's index is in $MAGPIE_ARRAY_INDEX")
        }
        guard
            let word = longerWord(
                skipsScripts: spec.indexArgument == true, skipsPlain: spec.replaceInWords == true),
            hasEntries || spec.array != nil && !isJob && !readsIndex
        else { return nil }
        let variable = hasEntries ? "MAGPIE_ENTRY" : Self.indexVariable
        let rule =
            isProject
            ? "it is replaced in no script or text"
            : "only an argument that is exactly {} is replaced"
        return "{} stays as it is in \(Shell.quoted(word)), since \(rule); use sh -c with "
            + "\"$\(variable)\" to build other words"
    }

    /// The first argument with `{}` amid other text; `skipsScripts` ignores `-c` and `-e` values.
    func longerWord(skipsScripts: Bool, skipsPlain: Bool = false) -> String? {
        zip([""] + command, command).first { before, word in
            word != ArrayEntries.placeholder && word.contains(ArrayEntries.placeholder)
                && (!skipsPlain || word.contains(where: \.isWhitespace))
                && !(skipsScripts && ["-c", "-e"].contains(before))
        }?.1
    }
}
