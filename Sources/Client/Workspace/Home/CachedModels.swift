import Console
import ControlAPI
import Glibc
import Model

/// An entry of a model cache on this machine, such as Hugging Face's.
struct CachedModel: Sendable {
    /// The model's absolute local path.
    let path: String
    /// The folder, relative to `~/.cache`, in which the task expects the model.
    let store: String
    /// The names by which code refers to the model, most qualified first.
    let names: [String]

    /// Whether it has all of its files.
    var isWhole: Bool { KnownTools.modelStores.first { $0.usual == store }?.isWhole(path) ?? true }

    /// All models in the known caches on this machine, unless the task's `own` variables move a cache.
    static func all(_ shell: [String: String], own: [String: String] = [:]) -> [CachedModel] {
        KnownTools.modelStores.flatMap { store -> [CachedModel] in
            let usual = "\(shell["HOME"] ?? "")/.cache/\(store.usual)"
            guard
                store.variables.allSatisfy({
                    own[$0.key].map { usual.lies(in: LocalPath($0).normalized) } ?? true
                })
            else { return [] }
            let moved = store.variables.lazy.compactMap { name, rest in
                shell[name].flatMap { $0.isAbsolutePath ? "\($0)/\(rest)" : nil }
            }.first
            let folder = moved ?? usual
            return LocalPath(LocalPath(folder).normalized).entries.sorted().compactMap { path in
                let names = store.names(LocalPath(path).name ?? "").filter { $0.count > 2 }.distinct
                return names.isEmpty
                    ? nil : CachedModel(path: path, store: store.usual, names: names)
            }
        }
    }

    /// The models that `text` names.
    static func named(in text: String, among models: [CachedModel]) -> [CachedModel] {
        // Caches respell names: `org/MyData` becomes `org/my_data`, and `shufflenet_v2` loses its underscore.
        func folded(_ text: String) -> String {
            String(
                decoding: text.utf8.filter { $0 != UInt8(ascii: "_") }.map {
                    (65...90).contains($0) ? $0 + 32 : $0
                }, as: UTF8.self)
        }
        let plain = folded(text)
        return models.filter { model in
            let distinct = model.names.filter { $0.contains { $0 == "/" || $0.isNumber } }
            return has(model.names, in: text) || has(distinct.map(folded), in: plain)
        }
    }

    /// Whether `text` contains one of `names` as a whole word.
    ///
    /// A name without its `ORG/` prefix may be an everyday word, so it matches only where it looks
    /// like a value, call or argument: after a quote, `=`, `: ` or `.`, or at the start of a line.
    private static func has(_ names: [String], in text: String) -> Bool {
        func isOfWord(_ byte: CChar) -> Bool {
            isalnum(Int32(UInt8(truncatingIfNeeded: byte))) != 0
                || "-_/".utf8.contains(UInt8(truncatingIfNeeded: byte))
        }
        return "\n\n\(text)".withCString { start in
            names.contains { name in
                sequence(first: strstr(start, name)) { $0.map { strstr($0 + 1, name) } }.prefix {
                    $0 != nil
                }
                .contains { found in
                    guard let found, !isOfWord(found[-1]), !isOfWord(found[name.utf8.count]) else {
                        return false
                    }
                    let before = String(
                        decoding: [found[-2], found[-1]].map { UInt8(truncatingIfNeeded: $0) },
                        as: UTF8.self)
                    return name.contains("/") || name.contains(" ")
                        || name.contains(where: \.isNumber) && before.hasSuffix(" ")
                        || ["\"", "'", "=", ": ", ".", "\n"].contains(where: before.hasSuffix)
                }
            }
        }
    }
}

extension [CachedModel] {
    /// The model folders to mount in a task's home; single-file models of one cache share a folder.
    func parts(in home: UserHome) -> [(path: String, place: String, parts: [SoftwareFolder.Part])] {
        var folders: [(path: String, place: String, parts: [SoftwareFolder.Part])] = []
        for model in self {
            let (path, store) = (LocalPath(model.path), "\(home.real)/.cache/\(model.store)")
            guard let name = path.name, let parent = path.parent.resolved else { continue }
            if path.type == S_IFDIR, let real = path.resolved {
                // Hugging Face links large files to a store that all its models share.
                let shared = LocalPath("\(real)/blobs").entries.filter {
                    LocalPath($0).resolved?.lies(in: "\(parent)/blobs") == true
                }
                folders.append(
                    (
                        real, "\(store)/\(name)",
                        [.init(path: real, omitted: shared)] + shared.map { .init(path: $0) }
                    ))
            } else if let index = folders.firstIndex(where: { $0.place == store }) {
                folders[index].parts.append(.init(path: "\(parent)/\(name)"))
            } else if model.store.hasSuffix("checkpoints") {
                folders.append((parent, store, [.init(path: "\(parent)/\(name)")]))
            }
        }
        return folders
    }
}
