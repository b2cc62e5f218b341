import ControlAPI
import Logging

/// Escapes control characters so that user text can't forge log lines or control a terminal.
struct EscapingLogHandler: LogHandler {
    private var base: any LogHandler

    init(_ base: any LogHandler) {
        self.base = base
    }

    var logLevel: Logger.Level {
        get { base.logLevel }
        set { base.logLevel = newValue }
    }

    var metadata: Logger.Metadata {
        get { base.metadata }
        set { base.metadata = newValue.mapValues(EscapingLogHandler.escaped) }
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { base[metadataKey: key] }
        set { base[metadataKey: key] = newValue.map(EscapingLogHandler.escaped) }
    }

    func log(event: LogEvent) {
        var event = event
        let text = event.message.description + (event.error.map { ": \($0)" } ?? "")
        event.message = "\(TerminalText.escaped(text))"
        event.error = nil
        event.metadata?[JSONLogHandler.fieldsKey] = nil
        event.metadata = event.metadata?.mapValues(EscapingLogHandler.escaped)
        base.log(event: event)
    }

    private static func escaped(_ value: Logger.Metadata.Value) -> Logger.Metadata.Value {
        .string(TerminalText.escaped(value.description))
    }
}
