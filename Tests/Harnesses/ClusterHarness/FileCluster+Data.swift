import Model

@testable import Cluster
@testable import Content
@testable import Messaging

/// Test helpers that create, change and use data sets.
extension FileCluster {
    /// Stores a tree on a node, and makes it the current version of the data set `name`.
    @discardableResult
    func put(_ tree: FileTree, as name: String, on index: Int = 0, by user: String = "ana")
        -> NodeReply?
    {
        put(tree, on: index)
        return change(name, .put(tree, samples: []), on: index, by: user)
    }

    /// Requests a change to the data set `name` as `user`; `root` is an admin.
    @discardableResult
    func change(_ name: String, _ kind: DataChange.Kind, on index: Int = 0, by user: String = "ana")
        -> NodeReply?
    {
        let author = CatalogAuthor(name: user, isRestricted: user != "root")
        return reply(index, .changeData(DataChange(name, kind, by: author)))
    }

    /// The data set versions that a node keeps, newest first.
    func keptData(at index: Int = 0) throws -> [DataVersion] {
        try node(index) { $0.dataSets.kept(at: wallTime(of: index)) }
    }

    /// A spec that mounts the data set `name`; if `node` is given, only that node can run it.
    static func spec(data name: String, version: String? = nil, on node: Int? = nil) -> TaskSpec {
        var spec = spec(on: node)
        spec.data = [DataMount(name: name, version: version, path: "/work/data")]
        return spec
    }
}
