import Foundation

/// Reads the JSON files that installers leave in an environment; a damaged one says nothing.
enum InstallRecords {
    /// The source folder of an editable install, given its `.dist-info`.
    ///
    /// Source: PEP 610, "Recording the Direct URL Origin of installed distributions".
    static func editableSource(in distribution: String) -> String? {
        let record = object(in: "\(distribution)/direct_url.json")
        guard (record["dir_info"] as? [String: Any])?["editable"] as? Bool == true,
            let url = record["url"] as? String, url.hasPrefix("file:///")
        else { return nil }
        return String(url.dropFirst("file://".count)).removingPercentEncoding
    }

    /// The variables of a conda environment's packages, and of `conda env config vars`.
    static func variables(of prefix: String) -> [String: String] {
        let tables =
            LocalPath("\(prefix)/etc/conda/env_vars.d").entries.map(object(in:))
            + [object(in: "\(prefix)/conda-meta/state")["env_vars"] as? [String: Any] ?? [:]]
        return tables.reduce(into: [:]) { $0.merge($1.compactMapValues { $0 as? String }) { $1 } }
            .filter { $0.value != "***unset***" }
    }

    private static func object(in path: String) -> [String: Any] {
        guard let content = LocalPath(path).content() else { return [:] }
        return (try? JSONSerialization.jsonObject(with: Data(content))) as? [String: Any] ?? [:]
    }
}
