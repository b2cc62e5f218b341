/// A data set, and the place at which a task sees it.
package struct DataMount: Hashable, Sendable {
    /// The data set's name.
    package var name: String
    /// A digest prefix that selects the data set's version; `nil` for the current version.
    package var version: String?
    /// The absolute path in the container.
    package var path: String
    /// The data set's files, fixed for each task or run so that its attempts and retries see one version.
    package var tree: FileTree?

    /// The most data sets of one task.
    package static let countMax = 32

    /// Describes a mount whose version is not resolved yet.
    package init(name: String, version: String? = nil, path: String) {
        (self.name, self.version, self.path) = (name, version, path)
    }

    /// `NAME` or `NAME@VERSION`.
    package var label: String { version.map { "\(name)@\($0)" } ?? name }
}

extension DataMount: WireCodable {
    package func encode(into writer: inout ByteWriter) {
        for text in [name, version ?? "", path] { writer.string(text) }
        writer.bool(tree != nil)
        tree?.encode(into: &writer)
    }

    /// Decodes all properties, enforcing their size limits.
    package init(from reader: inout ByteReader) throws(CodecError) {
        name = try reader.string(max: TaskFilter.nameSizeBytesMax)
        let digits = try reader.string(max: 2 * BlobDigest.sizeBytes)
        version = digits.isEmpty ? nil : digits
        path = try reader.string(max: TaskFiles.pathSizeBytesMax)
        tree = try reader.bool() ? try FileTree(from: &reader) : nil
    }
}

extension TaskSpec {
    /// The trees of the task's data sets.
    package var dataTrees: [FileTree] { data.compactMap(\.tree) }

    /// The trees that are mounted beside `/work`: installed folders, then data sets.
    package var mountedFolders: [TaskSoftware.Folder] {
        (software?.folders ?? [])
            + data.compactMap { mount in mount.tree.map { .init(path: mount.path, tree: $0) } }
    }
}
