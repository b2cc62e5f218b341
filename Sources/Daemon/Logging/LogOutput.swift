import ControlAPI
import Foundation
import Logging
import NodeIO
import Secrets

/// How a running daemon writes to standard error.
struct LogOutput: Sendable {
    /// The values of `--log-format`.
    enum Format: String, Sendable {
        case text
        case json
    }

    let format: Format
    /// The node's name.
    let node: String

    func logger(level: Logger.Level) -> Logger {
        var logger = Logger(label: "magpie") { label in
            switch format {
            case .text: EscapingLogHandler(StreamLogHandler.standardError(label: label))
            case .json: JSONLogHandler(node: node)
            }
        }
        logger.logLevel = level
        return logger
    }

    /// Reports why the daemon does not start, or must stop.
    func reportFailure(_ message: String) {
        switch format {
        case .text: StandardError.line("daemon: \(TerminalText.escaped(message))")
        case .json: logger(level: .critical).critical("\(message)")
        }
    }
}

/// Guesses the log format when the settings cannot be read.
extension LogOutput {
    /// Guesses the log settings from flags, environment and configuration files, ignoring errors.
    init(guessingFrom given: OptionTexts) {
        let environment = ProcessInfo.processInfo.environment
        var values: OptionTexts = [:]
        for path in given["config"] ?? environment["MAGPIE_CONFIG"].map({ [$0] }) ?? [] {
            values.merge(DaemonSettings.validSettings(inFile: path)) { $1 }
        }
        values.merge(DaemonSettings.environment(environment)) { $1 }
        values.merge(given) { $1 }
        self.init(
            format: (try? DaemonOptionTable.all.logFormat.read(values)) ?? .text,
            node: values["name"]?.last ?? ProcessInfo.processInfo.hostName)
    }

    /// Guesses the log settings from an unparsable `start` or `join` command line; otherwise `nil`.
    init?(guessingFromArguments arguments: [String]) {
        guard arguments.first == "start" || arguments.first == "join" else { return nil }
        var given: OptionTexts = [:]
        for (word, next) in zip(arguments, arguments.dropFirst() + [""]) where word.hasPrefix("--")
        {
            let (option, value) = word.keyAndValue ?? (word, next)
            given[String(option.dropFirst(2)), default: []].append(value)
        }
        self.init(guessingFrom: given)
    }
}
