/// The description of the HTTP API that the daemon serves.
package enum APIDescription {
    /// The property of the schema `Spec` in `openapi.json` that stands for the rows of `TaskOption.all`.
    private static let placeholder = #""TASK_OPTIONS": {}"#

    /// The document's bytes: JSON in UTF-8, OpenAPI 3.1.
    package static let openAPI: [UInt8] = {
        let options = TaskOption.all.map(\.schemaProperty).joined(separator: ",\n     ")
        return PackageResources.openapi_json.replacing(placeholder.utf8, with: options.utf8)
    }()
}
