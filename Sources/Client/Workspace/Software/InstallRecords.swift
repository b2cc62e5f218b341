import Console
import Foundation

/// Reads conda's JSON files in an environment, and ignores damaged ones.
enum InstallRecords {
    /// The variables that a conda environment sets, through its packages and `conda env config
    /// vars`.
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
