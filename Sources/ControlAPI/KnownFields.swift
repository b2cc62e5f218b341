import Foundation

/// What a request's body, or a part of it, is read as; any other field in it is refused.
package protocol KnownFields: Codable, Sendable {
    /// The names of all fields, as they are written.
    static var fieldNames: Set<String> { get }
    /// The fields that have fields of their own.
    static var parts: [String: any KnownFields.Type] { get }
    /// The fields that are lists of objects.
    static var lists: [String: any KnownFields.Type] { get }
}

extension KnownFields {
    /// None, as of most.
    package static var parts: [String: any KnownFields.Type] { [:] }
    /// None, as of most.
    package static var lists: [String: any KnownFields.Type] { [:] }
}

/// Fields of a request that no version of the API so far knows.
///
/// They are refused: a limit whose name is misspelt must not silently be no limit.
package struct UnknownFields: DecodableWithConfiguration, Sendable {
    /// The fields, with the path to them, sorted.
    package var names: [String]

    /// Looks at the fields of a body; never fails on what it does not know.
    package init(from decoder: any Decoder, configuration body: any KnownFields.Type) throws {
        let fields = try decoder.container(keyedBy: JSONKey.self)
        let known = body.fieldNames
        names = fields.allKeys.map(\.stringValue).filter { !known.contains($0) }
        for (name, part) in body.parts {
            let key = JSONKey(name)
            guard fields.contains(key), try !fields.decodeNil(forKey: key) else { continue }
            let below = try fields.decode(UnknownFields.self, forKey: key, configuration: part)
            names += below.names.map { "\(name).\($0)" }
        }
        for (name, element) in body.lists {
            let list = try fields.decodeIfPresent(
                [UnknownFields].self, forKey: JSONKey(name), configuration: element)
            for (position, below) in (list ?? []).enumerated() {
                names += below.names.map { "\(name).[\(position)].\($0)" }
            }
        }
        names.sort()
    }
}

// MARK: What requests bring

extension SubmitRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { Set(CodingKeys.allCases.map(\.rawValue)) }
    /// Those with fields of their own.
    package static var parts: [String: any KnownFields.Type] { ["spec": SpecView.self] }
}

extension SpecView: KnownFields {
    /// Those with fields of their own.
    package static var parts: [String: any KnownFields.Type] {
        [
            "terminal": TerminalView.self, "files": FilesView.self, "software": SoftwareView.self,
            "array": ArrayView.self,
        ]
    }
    /// Those that are lists of objects.
    package static var lists: [String: any KnownFields.Type] {
        ["dependencies": DependencyView.self]
    }
}

extension ExecRequest: KnownFields {
    /// Those with fields of their own.
    package static var parts: [String: any KnownFields.Type] { ["terminal": TerminalView.self] }
}

extension TerminalView: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { ["rows", "columns"] }
}

extension SignalRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { ["signal"] }
}

extension BlobList: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { ["digests", "software"] }
}

extension TreeCopyRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { ["ack"] }
}

extension SnapshotRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { ["path", "attempt"] }
}

extension PullRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { Set(CodingKeys.allCases.map(\.rawValue)) }
}

extension EvictRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { ["cascade"] }
}

extension TokenRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { Set(CodingKeys.allCases.map(\.rawValue)) }
}

extension APITokenRequest: KnownFields {
    /// The names of its fields.
    package static var fieldNames: Set<String> { Set(CodingKeys.allCases.map(\.rawValue)) }
}
