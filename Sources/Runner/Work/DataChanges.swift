import FileTrees
import Glibc
import Model

/// Finds a task's changes to its data sets, and parent tasks' files that the data sets hide.
enum DataChanges {
    /// The most entries that are examined in the upper overlay layer of a data set.
    private static let searchedCountMax = 10_000
    /// The smallest file whose needless copy is worth a remark.
    private static let copiedSizeBytesMin = 64 << 20
    private static let lowerFile = "data-layers"

    /// Records that the upper layer `layer` belongs to a data set with these lower layers.
    static func record(_ lower: [String], in layer: String) throws(SystemError) {
        try Files.write(text: lower.joined(separator: "\0"), to: "\(layer)/\(lowerFile)")
    }

    /// Whether a container's upper layer is that of a data set.
    static func isDataSet(_ layer: String) -> Bool { Files.exists("\(layer)/\(lowerFile)") }

    /// Names the files that an ended container changed or copied in data sets' layers (blocking).
    static func remarks(in layers: [String]) -> [OutputRemark] {
        var (files, copies) = (PathTally(), PathTally())
        for layer in layers {
            let isCopy = copyTest(in: layer)
            let place = Files.text("\(layer)/place") ?? ""
            var (pending, count) = ([""][...], 0)
            while count < searchedCountMax, let folder = pending.popFirst() {
                for name in Files.names(in: "\(layer)/upper\(folder)").sorted().prefix(
                    searchedCountMax)
                where name != "__pycache__" {
                    count += 1
                    let path = "\(folder)/\(name)"
                    guard let status = Files.status("\(layer)/upper\(path)") else { continue }
                    if status.isDirectory {
                        pending.append(path)
                    } else if !isCopy(path) {
                        files.add(Array("\(place)\(path)".utf8))
                    } else if status.st_size >= copiedSizeBytesMin {
                        copies.add(Array("\(place)\(path)".utf8))
                    }
                }
            }
        }
        return [(OutputRemark.Cause.dataChanges, files), (.dataCopies, copies)].compactMap {
            cause, paths in paths.text.map { OutputRemark(cause, detail: $0) }
        }
    }

    /// A warning if a data set is mounted over files that parent tasks put in the folder `top`.
    static func notice(hiding top: String, by spec: TaskSpec) -> String? {
        guard let files = spec.files, !files.imports.isEmpty else { return nil }
        let work = Files.components(TaskFiles.directory)
        let clauses = spec.data.compactMap { mount -> String? in
            guard case let whole = Files.components(mount.path), whole.starts(with: work),
                case let way = Array(whole.dropFirst(work.count)),
                // A parent task may have replaced a component of the path with a symlink.
                way.indices.allSatisfy({
                    Files.status(top + Files.path(way[...$0]))?.isDirectory == true
                }), !Files.names(in: top + Files.path(way)).isEmpty
            else { return nil }
            return "the data set \(mount.name) hides their files in \(way.joined(separator: "/")); "
                + "to see both, give the set another path"
        }
        return ImportUnpacker.notice(clauses, about: files)
    }

    /// Tells whether a path in a layer is an unchanged copy, made when the file was opened for writing.
    static func copyTest(in layer: String) -> @Sendable (String) -> Bool {
        let lower = (Files.text("\(layer)/\(lowerFile)") ?? "").split(separator: "\0")
        return { path in
            guard let status = Files.status("\(layer)/upper\(path)"), status.isFile else {
                return false
            }
            return lower.compactMap { Files.status("\($0)\(path)") }.contains {
                (status.st_size, status.modifiedNanoseconds) == ($0.st_size, $0.modifiedNanoseconds)
            }
        }
    }
}
