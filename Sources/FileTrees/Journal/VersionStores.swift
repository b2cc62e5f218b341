import Glibc

/// Finds a user's `VersionStore`s: one beside the journals, and those on other file systems.
package struct VersionStores: Sendable {
    /// The folder of the journals.
    let home: String

    /// The folder that a user makes above linked data, to have its versions kept on that disk.
    static let offeredName = ".magpie-undo"
    /// The place of the stores in a project.
    static let projectPath = ".magpie/undo"

    /// Has a link to each store on another file system.
    private var linksPath: String { "\(home)/stores" }
    /// Other users and machines may share a folder, and each removes what it has no journal for.
    private var ownName: String { "\(geteuid())-\(String(Files.inode(home), radix: 36))" }

    /// The store on the journals' own file system.
    var own: VersionStore { VersionStore(path: "\(Files.realPath(home))/versions") }

    /// All stores that can be reached now.
    var all: [VersionStore] {
        [own]
            + Files.names(in: linksPath).compactMap { Files.linkTarget("\(linksPath)/\($0)") }
            .filter { Files.exists($0) && Files.realPath($0) == $0 }.map(VersionStore.init)
    }

    /// The bytes that each journal has in each store, by the journal's name and the store's path.
    package var sizes: [String: [String: UInt64]] {
        var sizes: [String: [String: UInt64]] = [:]
        for store in all {
            for unit in store.units {
                sizes[unit.journal, default: [:]][store.path, default: 0] += unit.sizeBytes
            }
        }
        return sizes
    }

    /// Makes a store in a project on another file system, which hard links cannot leave.
    func add(inProject root: String) -> VersionStore? {
        add(in: try? OutputFolder.destination(root).enterOurs("undo"))
    }

    /// Makes a store in the user's `offeredName` in one of these folders, if there is one.
    func add(inOffered folders: [String]) -> VersionStore? {
        let offered = folders.map { "\($0)/\(Self.offeredName)" }.first {
            Files.status($0).map { $0.isDirectory && $0.st_uid == geteuid() } == true
        }
        return add(in: offered.flatMap { try? .destination($0) })
    }

    /// Finds a project's store again after the project has moved, so that its versions expire.
    package func rediscover(inProject root: String) {
        if Files.exists("\(root)/\(Self.projectPath)/\(ownName)") { _ = add(inProject: root) }
    }

    /// The size from which the next line names a store; `nil` if the user has never heard of it.
    func nextToldBytes(of store: VersionStore) -> UInt64? { Files.number(toldPath(of: store)) }

    func setNextToldBytes(_ sizeBytes: UInt64, of store: VersionStore) {
        mkdir("\(home)/told", 0o700)
        try? Files.write(text: "\(sizeBytes)", to: toldPath(of: store))
    }

    private func toldPath(of store: VersionStore) -> String {
        "\(home)/told/\(TreePath(real: store.path).stableHash)"
    }

    private func add(in folder: OutputFolder?) -> VersionStore? {
        guard let real = (try? folder?.enter(Array(ownName.utf8)))?.realPath else { return nil }
        try? Files.makeDirectory(linksPath)
        symlink("/\(real)", "\(linksPath)/\(real.stableHash)")
        return VersionStore(path: "/\(real)")
    }
}
