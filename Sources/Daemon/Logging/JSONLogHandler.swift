import ControlAPI
import Logging
import Model

/// Writes each log entry as one line of JSON: `time`, `level`, `node`, `message`, then its fields.
struct JSONLogHandler: LogHandler {
    var logLevel = Logger.Level.info
    var metadata: Logger.Metadata = [:]

    private let node: String
    private let write: @Sendable (String) -> Void

    /// The metadata key for a dictionary whose entries become top-level fields in JSON logs.
    ///
    /// A field named `message` replaces the message.
    static let fieldsKey = "fields"

    init(node: String, write: @escaping @Sendable (String) -> Void = StandardError.logLine) {
        self.node = node
        self.write = write
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        var fields = metadata.merging(event.metadata ?? [:]) { $1 }
        if case .dictionary(let inner)? = fields.removeValue(forKey: Self.fieldsKey) {
            fields.merge(inner) { $1 }
        }
        var texts = fields.mapValues(\.description)
        let message = texts.removeValue(forKey: "message") ?? event.message.description
        texts["error"] = event.error.map { "\($0)" } ?? texts["error"]
        // Rename the `node` field to `member`: `node` is reserved for the node that logs.
        texts["member"] = texts.removeValue(forKey: "node") ?? texts["member"]
        let head = [
            ("time", "\(NodeDriver.wallTime)"), ("level", event.level.rawValue), ("node", node),
            ("message", message),
        ]
        let rest = texts.filter { $0.key != "time" && $0.key != "level" }.sorted { $0.key < $1.key }
        let members = (head + rest.map { ($0.key, $0.value) }).map {
            "\($0.jsonLiteral):\($1.jsonLiteral)"
        }
        write(TerminalText.escapedJSON("{\(members.joined(separator: ","))}"))
    }

    /// The metadata of a message that names a task.
    static func fields(about task: TaskID) -> Logger.Metadata { [fieldsKey: ["task": "\(task)"]] }
}
