import Content
import Execution
import Gossip
import Messaging
import Model
import Table

extension TaskSpec {
    /// Sets `architecture` for a new task whose image is resolved.
    ///
    /// What the task brings decides first. Otherwise it stays with its parents or its submitter,
    /// unless only nodes of another architecture could ever run it, and it `isPortable`.
    /// A node that is busy, drained or down counts, so that the choice does not depend on the moment.
    mutating func chooseArchitecture(
        _ catalog: ImageCatalog, _ table: TaskTable, _ members: [MemberInfo],
        _ mutation: NodeMutation?
    ) throws(Refusal) {
        let asked = askedArchitecture?.architecture
        if let (built, subject, remedy) = fixedArchitecture(catalog) {
            if let sent = software?.architecture.flatMap({ Architecture($0) }), sent != built {
                throw Refusal(
                    .invalid,
                    "\(subject) is built for \(built), and the installed folders for \(sent); omit --with"
                )
            }
            guard let asked, asked != built else { return settle(on: built) }
            throw Refusal(
                .invalid,
                "\(subject) is built for \(built), and \(architectureOption) asks for \(asked); \(remedy)"
            )
        }
        architecture = nil
        guard asked == nil, staysOnOneArchitecture else { return }
        let offered = Architecture.offered(by: members)
        let parents = dependencies.filter { $0.upload != nil }.compactMap {
            table.record($0.parent)?.spec.requiredArchitecture.flatMap { Architecture($0) }
        }
        let built = offered.filter { $0 == programArchitecture?.architecture }
        guard offered.filter((parents + built).contains).count < 2 else {
            throw Refusal(
                .invalid,
                "the task's programs and the files that it takes from other steps are not of one "
                    + "architecture; choose one with \(architectureOption) x86_64 or aarch64"
            )
        }
        if let built = built.first { return settle(on: built) }
        let wishes = (parents + [localArchitecture ?? .amd64] + offered).filter(offered.contains)
        let mayMove = offered.count > 1 && (isPortable || mutation.isOn(.movesUnsearchedFiles))
        let fitting = mayMove ? wishes.first { fits($0, members) } : nil
        settle(on: fitting ?? wishes.first ?? localArchitecture ?? .amd64)
    }

    /// Whether the task is known to bring no program that only its submitter's architecture runs.
    ///
    /// Nobody searches data sets, volumes, a node's root file systems or the results of parents.
    private var isPortable: Bool {
        if askedArchitecture == .any { return true }
        return data.isEmpty && volumes.isEmpty && rootfs == .host
            && dependencies.allSatisfy { $0.upload == nil }
            && (programArchitecture == .any || files?.inputs == nil && software == nil)
    }

    private mutating func settle(on chosen: Architecture) {
        architecture = chosen == .amd64 ? nil : chosen
    }

    /// The architecture of the task's image or installed folders, and words for a refusal.
    private func fixedArchitecture(_ catalog: ImageCatalog)
        -> (Architecture, subject: String, remedy: String)?
    {
        let other = askedArchitecture?.architecture ?? .amd64
        guard case .image(let name, let digest?) = rootfs else {
            return software?.architecture.flatMap { Architecture($0) }.map {
                (
                    $0, "the software that the task gets from your machine",
                    "omit \(architectureOption), or \(remedyForSoftware(on: "\(other)"))"
                )
            }
        }
        // A retry's image may have lost its name.
        return (
            catalog.architecture(of: digest, named: name) ?? architecture ?? .amd64,
            "the image \(name)",
            "a name has one architecture, so give the other a name of its own; for an image from a registry: client image pull --arch \(other) --name NAME \(name)"
        )
    }

    /// Whether enough nodes of an architecture could run the task.
    private func fits(_ candidate: Architecture, _ members: [MemberInfo]) -> Bool {
        var trial = self
        trial.architecture = candidate
        let nodes = members.lazy.filter {
            $0.mayTakeTasks && $0.architecture == candidate
                && Eligibility.couldRun(trial, on: $0.metadata)
        }
        return nodes.dropFirst((ranks?.count ?? 1) - 1).first != nil
    }
}
