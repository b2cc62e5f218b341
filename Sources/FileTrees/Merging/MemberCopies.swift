import Glibc

/// Finds the copies `NAME.task-INDEX` beside a local file; one download lists each folder once.
package final class MemberCopies {
    /// For each folder's path, the copies of each name.
    private var folders: [String: [ArraySlice<UInt8>: [[UInt8]]]] = [:]

    private static let mark = Array(".task-".utf8)

    package init() {}

    func copies(of file: LocalFile) -> [LocalFile] {
        let path = file.folder.localPath
        if folders[path] == nil {
            var found: [ArraySlice<UInt8>: [[UInt8]]] = [:]
            for name in file.folder.file.openFolder(FileName("."))?.names ?? [] {
                guard let range = name.ranges(of: Self.mark).last,
                    name[range.upperBound...].first.map({ isdigit(Int32($0)) != 0 }) == true
                else { continue }
                found[name[..<range.lowerBound], default: []].append(name)
            }
            folders[path] = found
        }
        return (folders[path]?.removeValue(forKey: file.name[...]) ?? [])
            .sorted { $0.lexicographicallyPrecedes($1) }.map { LocalFile($0, in: file.folder) }
    }
}
