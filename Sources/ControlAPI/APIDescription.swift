import EmbeddedFiles

/// The description of the HTTP API that the daemon serves.
package enum APIDescription {
    /// The property of the schema `Spec` in `openapi.json` that stands for the rows of `TaskOption.all`.
    private static let placeholder = #""TASK_OPTIONS": {}"#

    /// The document's bytes: JSON in UTF-8, OpenAPI 3.1.
    package static let openAPI: [UInt8] = {
        let options = TaskOption.all.map(\.schemaProperty).joined(separator: ",\n     ")
        let file = magpie_api_description()
        let template = Array(UnsafeBufferPointer(start: file.bytes, count: file.count))
        return template.replacing(placeholder.utf8, with: options.utf8)
    }()
}
