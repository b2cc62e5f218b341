import EmbeddedFiles

/// The description of the HTTP API that the daemon serves.
package enum APIDescription {
    /// Maps the placeholders in `openapi.json` to the properties of `TaskOption.all`.
    private static let placeholders = [
        #""TASK_OPTIONS": {}"#: TaskOption.all.map(\.schemaProperty),
        #""REQUEST_OPTIONS": {}"#: TaskOption.all.map(\.requestProperty),
        #""RETRY_OPTIONS": {}"#: RetryChanges.options.map(\.requestProperty),
        #""RETRY_FILES": {}"#: RetryFiles.options.map(\.requestProperty),
    ]

    /// The document's bytes: JSON in UTF-8, OpenAPI 3.1.
    package static let openAPI: [UInt8] = {
        let file = magpie_api_description()
        let template = Array(UnsafeBufferPointer(start: file.bytes, count: file.count))
        return placeholders.reduce(template) { document, entry in
            document.replacing(entry.key.utf8, with: entry.value.joined(separator: ",\n     ").utf8)
        }
    }()
}
