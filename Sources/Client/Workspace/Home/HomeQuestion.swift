import Console
import ControlAPI
import Glibc
import OperatingSystem

/// Asks once whether paths in the home go with a project's runs, and saves either answer.
struct HomeQuestion {
    /// How the question ended, if it was answered.
    enum Outcome { case saved, declined, unsaved }

    let offers: [HomeOffer]
    /// Whether the line before has named the offers.
    var isIntroduced = false
    /// How long an answer may take; `nil` for no limit.
    var patience: Duration?

    /// How often the question is put, if the answers are not understood.
    private static let tryCountMax = 3
    /// The most that was typed ahead and may be an answer; more is the shell's next command.
    private static let typedSizeBytesMax = 6

    /// Whether a person can answer: the client is in the foreground of a terminal, and reads from it.
    static var isPossible: Bool { [0, 2].allSatisfy { tcgetpgrp($0) == getpgrp() } }

    /// The lines of the question.
    var lines: [String] {
        let items = offers.map { "\($0.cause) \($0.path) (\($0.size))" }
        guard items.count > 1 else {
            return [
                "\(isIntroduced ? "" : "\(items[0]). ")Send it with this project's runs? [Y/n] "
            ]
        }
        return items.enumerated().map { "  \($0 + 1). \($1)" } + [
            "Send these with this project's runs? [Y/n, or numbers] "
        ]
    }

    /// The indices of the offers that an answer accepts; `nil` if it is no answer.
    func accepted(by answer: String) -> Set<Int>? {
        let words = answer.lowercased().split { $0.isWhitespace || $0 == "," }
        if [[], ["y"], ["yes"]].contains(words) { return Set(offers.indices) }
        if [["n"], ["no"]].contains(words) { return [] }
        let indices = words.compactMap { word in offers.indices.first { "\($0 + 1)" == word } }
        return indices.count == words.count ? Set(indices) : nil
    }

    /// Asks, and adds the answer to the project's settings; `nil` if none came.
    func ask(in project: inout Project) -> Outcome? {
        guard Descriptor.input.unreadCount <= Self.typedSizeBytesMax else { return nil }
        lines.dropLast().forEach(Output.error)
        for _ in 0..<Self.tryCountMax {
            let isEarly = Descriptor.input.unreadCount > 0
            Output.write(TerminalText.escaped(lines.last ?? "").utf8, to: 2)
            guard patience.map({ Descriptor.input.awaitInput(until: .now + $0) }) != false,
                let answer = readLine()
            else { break }
            // An impatient Enter is no yes.
            guard !isEarly || !answer.isEmpty, let indices = accepted(by: answer) else { continue }
            let sent = indices.sorted().map { offers[$0].path }
            let isSaved = project.saveAnswer(
                sending: sent, keeping: offers.map(\.path).filter { !sent.contains($0) })
            return !isSaved ? .unsaved : sent.isEmpty ? .declined : .saved
        }
        Output.error("")
        return nil
    }
}
