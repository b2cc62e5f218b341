package import Messaging
package import Model

/// A client's change of a data set.
package struct DataChange: Hashable, Sendable {
    /// The kind of change to a data set.
    package enum Kind: Hashable, Sendable {
        /// Set the data set's current version to a tree that this node stores.
        case put(FileTree, samples: [UInt32])
        /// Remove one earlier version, or the whole data set if `version` is `nil`.
        case remove(version: String?)
    }

    /// The data set's name.
    package let name: String
    /// The kind of change: adding or removing versions.
    package let kind: Kind
    let author: CatalogAuthor

    package init(_ name: String, _ kind: Kind, by author: CatalogAuthor) {
        (self.name, self.kind, self.author) = (name, kind, author)
    }
}

/// The rules for changing data sets.
extension DataCatalog {
    /// The most data set names, including removed ones, that an `isRestricted` author may own.
    private static let ownNamesMax = 1_024

    /// Throws unless the author may add a version to the data set.
    package func checkPut(of name: String, by author: CatalogAuthor, at wall: WallTime)
        throws(Refusal)
    {
        let rows = self[name]
        try checkOwner(of: current(name) ?? rows.first { $0.isKept(at: wall) }, is: author)
        if rows.count >= Self.versionsMax, let oldest = rows.last, oldest.isKept(at: wall) {
            throw Refusal(
                .conflict,
                "the data set \(name) has reached the limit of \(Self.versionsMax) versions; remove "
                    + "the oldest with: client data rm \(name)@\(oldest.tree.digest.short)")
        }
        guard rows.isEmpty else { return }
        guard count < Self.namesMax,
            !author.isRestricted || count(ownedBy: author.name) < Self.ownNamesMax
        else {
            throw Refusal(
                .conflict,
                "a cluster may have \(Self.namesMax) names of data sets, and a user "
                    + "\(Self.ownNamesMax), removed ones included; reuse one of them")
        }
    }

    /// The catalog rows that carry out `change`, which `node` received from a client.
    func rows(for change: DataChange, on node: NodeID, at wall: WallTime) throws(Refusal)
        -> [DataVersion]
    {
        let (name, known) = (change.name, self[change.name])
        switch change.kind {
        case .put(let tree, let samples):
            try checkPut(of: name, by: change.author, at: wall)
            let next = known.first.map { $0.created + .milliseconds(1) } ?? wall
            let version = DataVersion(
                name: name, tree: tree, samples: samples,
                owner: current(name)?.owner ?? change.author.name, node: node,
                created: DataVersion.bounded(max(wall, next)))
            return [version]
                + known.filter { $0.ending == nil && $0.tree.digest != tree.digest }
                .map { $0.ending(as: .replaced, at: wall) }
        case .remove(nil):
            let kept = known.filter { $0.isKept(at: wall) }
            guard let first = current(name) ?? kept.first else {
                throw Refusal(.notFound, "there is no data set \(name); see: client data list")
            }
            try checkOwner(of: first, is: change.author)
            // A restricted author may not remove versions that others added during a partition.
            return kept.filter { !change.author.isRestricted || $0.owner == first.owner }
                .map { $0.ending(as: .removed, at: wall) }
        case .remove(let digits):
            let version = try find(name, version: digits, at: wall)
            try checkOwner(of: version, is: change.author)
            guard version != current(name) else {
                throw Refusal(
                    .conflict,
                    "\(version.tree.digest.short) is the current version of \(name); put another "
                        + "one first, or remove all versions with: client data rm \(name)")
            }
            return [version.ending(as: .removed, at: wall)]
        }
    }

    /// Pins a task's data sets to versions; a repeated submission keeps the versions in `known`.
    package func resolving(_ requested: TaskSpec, known: TaskSpec?, at wall: WallTime)
        throws(Refusal) -> TaskSpec
    {
        var spec = requested
        for (index, mount) in requested.data.enumerated() {
            // A schedule leaves the choice to each run.
            let isOpen = mount.version == nil && requested.schedule != nil
            let chosen = mount.version == nil ? nil : mount.tree
            // A repeated submission keeps the data set version that it first resolved, even if the
            // name now resolves to another version.
            let version = mount.tree == nil ? mount.version ?? "" : ""
            let first = known?.data.first {
                $0.name == mount.name && $0.path == mount.path
                    && $0.tree?.digest.hex.hasPrefix(version) == true
            }
            let tree: FileTree
            if let resolved = first?.tree ?? chosen {
                tree = resolved
            } else {
                tree = try find(mount.name, version: mount.version, at: wall).tree
            }
            (spec.data[index].tree, spec.data[index].version) = (
                tree, isOpen ? nil : tree.digest.short
            )
            guard let row = self[mount.name].first(where: { $0.tree == tree }),
                !row.samples.isEmpty,
                spec.sketches.count < TreeSketch.countMax,
                !spec.sketches.contains(where: { $0.tree == tree.digest })
            else { continue }
            spec.sketches.append(TreeSketch(tree: tree.digest, samples: row.samples))
        }
        return spec
    }

    /// Whether this node has heard of every data set that a task names, even as removed.
    package func knowsSets(of spec: TaskSpec) -> Bool {
        spec.data.allSatisfy { $0.version != nil || !self[$0.name].isEmpty }
    }

    /// Gives a schedule's run the current version of each data set that was named without one.
    ///
    /// A data set that was removed gets no tree, which fails the run.
    package func renewVersions(in spec: inout TaskSpec) {
        for (index, mount) in spec.data.enumerated() where mount.version == nil {
            let tree = current(mount.name)?.tree
            (spec.data[index].tree, spec.data[index].version) = (tree, tree?.digest.short)
        }
    }

    private func checkOwner(of version: DataVersion?, is author: CatalogAuthor) throws(Refusal) {
        guard let version, author.isRestricted, !version.owner.utf8.elementsEqual(author.name.utf8)
        else { return }
        throw Refusal(
            .conflict,
            "the data set \(version.name) belongs to \(version.owner), and only its owner or an "
                + "admin may change it; use it as it is, or choose another name")
    }
}
