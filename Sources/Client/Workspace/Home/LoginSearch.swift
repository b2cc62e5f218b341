import Console
import ControlAPI
import FileTrees
import Glibc
import OperatingSystem

/// Searches a path in the home for logins and keys, before the client offers to send it.
enum LoginSearch {
    /// The most entries of an offered folder; a larger one is better a data set.
    private static let entryCountMax = 200_000
    /// The most entries of a folder whose files are all read.
    private static let readCountMax = 500
    private static let headSizeBytes = 16 << 10
    private static let keyEndings = [
        ".aws", ".gnupg", ".kdbx", ".key", ".kbx", ".p12", ".pem", ".ssh", "credentials.toml",
        "keys.json", "kubeconfig", "token",
    ].map { Array($0.utf8) }

    /// What a search has found.
    enum Finding: Equatable {
        /// No sign of a login, in so many bytes.
        case clean(UInt64)
        /// No name of a key in so many bytes, but too many files to read.
        case unread(UInt64)
        /// A word such as `key`, or a file that only its owner may read.
        case doubtful
        /// A key or a login, by its name or its value.
        case key
        /// Too many entries to search, or some that cannot be listed.
        case unsearched
    }

    /// The size of a path; `nil` if it may have a login or a key, or cannot be searched for one.
    static func sizeBytes(of path: HomePath, isStrict: Bool) -> UInt64? {
        if case .clean(let sizeBytes) = search(path, isStrict: isStrict) { sizeBytes } else { nil }
    }

    /// Searches a path; with `isStrict`, for the settings of an unknown tool, each file is read.
    static func search(
        _ path: HomePath, isStrict: Bool, sizeBytesMax: UInt64 = TreeLimits.sizeBytesMax
    ) -> Finding {
        let head = head(of: path.real)
        let settings = head.filter { !" \"".contains($0) }.replacing(":", with: "=").replacing(
            "key-data", with: "secret")
        var hasKey = [head, settings].contains { VariableNames.isSecret("", value: $0) }
        var (options, count) = (PackOptions(), 0)
        options.filter = { entry, _ in
            count += 1
            hasKey = hasKey || isKey(entry.name)
            return .include
        }
        options.sizeBytesMax = sizeBytesMax
        options.isCanceled = { hasKey || count > entryCountMax }
        let total = try? TreePacker.measure([path.source], options: options)
        guard !hasKey else { return .key }
        guard let total, count <= entryCountMax else { return .unsearched }
        guard isStrict else { return .clean(total.sizeBytes) }
        guard count <= readCountMax else { return .unread(total.sizeBytes) }
        return speaksOfLogin(path.real) ? .doubtful : .clean(total.sizeBytes)
    }

    /// Whether a name, or the last one of a path, is usual for keys and logins.
    static func isKey(_ path: [UInt8]) -> Bool {
        let name = Array(path.split(separator: UInt8(ascii: "/")).last ?? [])
        return PrivateFiles.isSecret(name)
            || keyEndings.contains { name.suffix($0.count).elementsEqual($0) }
    }

    /// Whether a name or a line below `path` has a word such as `key`, or an address with a login.
    private static func speaksOfLogin(_ path: String) -> Bool {
        guard let status = Files.status(path), status.isFile || status.isDirectory else {
            return false
        }
        guard !VariableNames.isSecret(LocalPath(path).name ?? "", value: "") else { return true }
        guard status.isFile else { return LocalPath(path).entries.contains(where: speaksOfLogin) }
        // Tools save logins for their owner alone, unlike what the user's editor saves.
        return status.st_mode & 0o044 == 0
            || head(of: path).split(whereSeparator: \.isNewline).contains {
                let isComment = $0.drop(while: \.isWhitespace).hasPrefix("#")
                return VariableNames.isSecret(isComment ? "" : String($0), value: String($0))
            }
    }

    /// The start of a text file, without the settings that are empty, as `"api_key": ""` is.
    private static func head(of path: String) -> String {
        let bytes = (LocalPath(path).content(sizeBytesMax: headSizeBytes) ?? []).prefix { $0 != 0 }
        return String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline).filter {
            let line = $0.filter { !$0.isWhitespace }.replacing("=", with: ":")
            return line.count { $0 == ":" } != 1
                || ![":\"\"", ":''", ":null"].contains {
                    line.hasSuffix($0) || line.hasSuffix("\($0),")
                }
        }.joined(separator: "\n")
    }
}
