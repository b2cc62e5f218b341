import Workspace
import Console
import ControlAPI
import Foundation
import Glibc
import Model

/// What `{}` and `{NAME}` mean in a command (decisions 92 and 144).
struct PlaceholderUse {
    let command: [String]

    private static let indexVariable = "MAGPIE_ARRAY_INDEX"
    private static let entryVariable = "MAGPIE_ENTRY"
    private static let braces = ArrayEntries.placeholder

    /// Programs that interpret `{}` themselves.
    private static let users: Set = [
        "find", "fd", "fdfind", "xargs", "parallel", "jq", "client", "magpie",
    ]
    /// Limits on searching the local files in a command: how many files, and how much of each.
    private static let fileCountMax = 4
    private static let searchedSizeBytesMax = 8 << 20

    /// Whether an argument is exactly `{}`.
    var isArgument: Bool { command.contains(Self.braces) }

    /// Whether a program before the first `{}` gives that its own meaning, as `find` and `xargs` do.
    var isOwn: Bool { Self.hasUser(command) }

    /// Whether an array should replace `{}` inside longer arguments, as in `out-{}.txt`.
    ///
    /// False if any of those arguments is an inline script or JSON.
    var isInWords: Bool {
        let places = command.indices.filter {
            command[$0] != Self.braces && command[$0].contains(Self.braces)
                && !command[$0].contains(where: \.isWhitespace)
        }
        return !isOwn && !places.isEmpty && !places.contains(where: isCode)
    }

    /// Whether `name` occurs in the command, or near the start of a local file in the command.
    func mentions(_ name: String) -> Bool {
        command.contains { $0.contains(name) }
            || command.filter { LocalPath($0).type == S_IFREG }.prefix(Self.fileCountMax).contains {
                let start = LocalPath($0).content(sizeBytesMax: Self.searchedSizeBytesMax) ?? []
                return Data(start).range(of: Data(name.utf8)) != nil
            }
    }

    /// Why an array must not run: a placeholder that is meant for its members would stay as it is.
    func refusal(for spec: SpecView, hasEntries: Bool) -> String? {
        guard spec.array != nil else { return nil }
        let values = (spec.environment ?? []).compactMap { $0.keyAndValue?.value }
        if let names = try? spec.checkedGrid().names.nonEmpty {
            return refusal(onGrid: names, values: values)
        }
        let isFilled =
            spec.indexArgument == true || spec.replaceInWords == true || hasEntries && isArgument
        let areEqual =
            !isFilled && ![Self.indexVariable, Self.entryVariable].contains(where: whole.mentions)
        let variable = hasEntries ? Self.entryVariable : Self.indexVariable
        let misplaced = (isOwn ? [] : scripts).flatMap(\.commands).lazy.compactMap {
            Self.misplacedWord(in: $0, areEqual: areEqual, hasEntries: hasEntries)
        }
        if let word = misplaced.first {
            let filled = word.text.replacing(Self.braces, with: "${\(variable)}")
            return "{} is not replaced in a script, so all members would have "
                + "\(Shell.quoted(word.text)); write "
                + (word.isQuoted
                    ? "\"\(filled)\" for that word and its quotes, or \\{\\} outside quotes"
                    : "\"$\(variable)\" in its place, or \\{\\}") + " for the braces"
        }
        guard areEqual, !isOwn else { return nil }
        let texts = command.indices.filter { !InlineScript.isAt($0, in: command) }
        return (texts.map { command[$0] } + values).first(where: Self.namesFile).map {
            "{} is not replaced in \(Shell.quoted($0)), so all members would do the same; "
                + "read the variable \(variable), or pass {} as an argument of its own"
        }
    }

    /// A hint for a command with braces that stay as they are, and are probably its own.
    func hint(for spec: SpecView, hasEntries: Bool, isJob: Bool) -> String? {
        guard !isOwn else { return nil }
        if let names = try? spec.checkedGrid().names.nonEmpty {
            return unknownNames(besides: names).first.map {
                "{\($0.name)} stays as it is, since --grid names only \(names.joined(separator: ", "))"
            }
        }
        if !hasEntries, isArgument, spec.indexArgument != true {
            return "{} stays as it is without --each-line"
                + (spec.array == nil ? "" : "; a member's index is in $MAGPIE_ARRAY_INDEX")
        }
        guard
            let word = longerWord(
                skipsScripts: spec.indexArgument == true, skipsPlain: spec.replaceInWords == true),
            hasEntries || spec.array != nil && !isJob && !mentions(Self.indexVariable)
        else { return nil }
        let variable = hasEntries ? Self.entryVariable : Self.indexVariable
        return "{} stays as it is in \(Shell.quoted(word)), since it is replaced in no script or "
            + "text; a shell script gets the value from \"$\(variable)\""
    }

    /// The first argument with `{}` amid other text; `skipsScripts` ignores `-c` and `-e` values.
    private func longerWord(skipsScripts: Bool, skipsPlain: Bool) -> String? {
        zip([""] + command, command).first { before, word in
            word != Self.braces && word.contains(Self.braces)
                && (!skipsPlain || word.contains(where: \.isWhitespace))
                && !(skipsScripts && ["-c", "-e"].contains(before))
        }?.1
    }

    // MARK: Scripts

    private var scripts: [InlineScript] {
        command.indices.filter { InlineScript.isAt($0, in: command) }
            .map { InlineScript(command[$0]) }
    }

    /// The command together with the words of its shell scripts, which may name more files.
    private var whole: PlaceholderUse {
        PlaceholderUse(command: command + scripts.flatMap(\.commands).joined().map(\.text))
    }

    /// Whether the argument at `place` is a program's text, or JSON.
    private func isCode(at place: Int) -> Bool {
        let word = command[..<place].last { !$0.hasPrefix("-") }
        let program = word.flatMap { LocalPath($0).name } ?? ""
        return command[place].contains("\":") || InlineScript.isAt(place, in: command)
            || ["awk", "gawk", "mawk"].contains(program) && word == command[place - 1]
            || UploadPlan.interpreters.contains(String(program.prefix { !$0.isNumber }))
                && ["-c", "-e"].contains(command[place - 1])
    }

    private static func hasUser(_ words: [String]) -> Bool {
        words.prefix { !$0.contains(braces) }.contains {
            users.contains($0.fields(separatedBy: "/").last ?? "")
        }
    }

    /// A word of a shell command whose `{}` is meant for the member; `areEqual` if nothing else
    /// tells the members apart.
    private static func misplacedWord(
        in words: [InlineScript.Word], areEqual: Bool, hasEntries: Bool
    ) -> InlineScript.Word? {
        let texts = words.map(\.text)
        let isJSON = texts.contains { $0.lowercased().contains("json") }
        return words.first { word in
            guard word.text.contains(braces) else { return false }
            let bare = word.text.replacing(/\$\{\w+\}/, with: "").replacing(braces, with: "")
            let isCode = bare.contains(where: "{}()[]'\"".contains)
            if word.isRedirected { return !isCode && !bare.contains(where: \.isWhitespace) }
            guard !hasUser(texts) else { return false }
            // A value of `{}` may be empty JSON, above all in single quotes.
            if word.text == braces || word.text.hasSuffix("=\(braces)") {
                return !isJSON && (!word.isQuoted || areEqual && (hasEntries || word.quote == "\""))
            }
            return areEqual && (namesFile(word.text) || !isCode && !isJSON && word.quote != "'")
        }
    }

    /// Whether a text has `{}` in a file's name, as `open("out/{}.txt")` does, and does not fill it in.
    private static func namesFile(_ text: String) -> Bool {
        text.contains(braces) && !text.contains("format") && !text.contains(/\b(?:xargs|find)\b/)
            && text.contains(/(?:\w\/[\w-]*\{\}[\w.\/-]*|\{\}[\w-]*(?:\.\w+)+)(?:["']|$)/)
    }

    // MARK: Grids

    private func refusal(onGrid names: [String], values: [String]) -> String? {
        func folded(_ name: String) -> String { name.lowercased().replacing("-", with: "_") }
        for text in whole.command + values {
            for used in Self.names(in: text) where !names.contains(used) {
                guard let meant = names.first(where: { folded($0) == folded(used) }) else {
                    continue
                }
                // A name that a text also has outside braces is its own, as in an f-string.
                let others = text.replacing("{\(used)}", with: " ")
                    .split { !$0.isLetter && !$0.isNumber && $0 != "_" }
                if others.contains(used[...]) { continue }
                return "{\(used)} is not replaced, since --grid names it \(meant); write {\(meant)}"
            }
        }
        guard !isOwn else { return nil }
        let unplaced = names.filter { name in
            !(command + values).contains { $0.contains("{\(name)}") || $0.contains("$\(name)") }
        }
        for (unknown, option) in unknownNames(besides: names) {
            // A program may read a value from its variable, so a mention counts unless this is a slip.
            guard
                let meant = NearMiss.of(unknown, among: unplaced)
                    ?? unplaced.first(where: { folded($0) == folded(option) || !whole.mentions($0) }
                    )
            else { continue }
            return "{\(unknown)} is not replaced, since --grid has no such name; "
                + "write {\(meant)} where its value belongs"
        }
        return nil
    }

    /// The names in braces that plain arguments have and a grid lacks, each with the option before it.
    private func unknownNames(besides names: [String]) -> [(name: String, option: String)] {
        command.indices.filter { !command[$0].contains(where: \.isWhitespace) && !isCode(at: $0) }
            .flatMap { place in
                let word = command[...place].suffix(2).last { $0.hasPrefix("-") } ?? ""
                let option = String(word.drop { $0 == "-" }.prefix { $0 != "=" })
                return Self.names(in: command[place]).map { (name: $0, option: option) }
            }
            .filter { !names.contains($0.name) }
    }

    /// The names in braces in a text, except for a shell's `${NAME}`.
    private static func names(in text: String) -> [String] {
        guard text.contains("{") else { return [] }
        return text.matches(of: /\$?\{[\w.-]*\}/).map(\.output).filter { $0.first == "{" }
            .map { String($0.dropFirst().dropLast()) }
    }
}
