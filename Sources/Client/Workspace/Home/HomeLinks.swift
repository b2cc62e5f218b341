import Console
import ControlAPI
import FileTrees

/// Decides which symlinks in the user's home may lead a run to their targets.
///
/// Those are the user's own links, and a task's link to a path that was part of its own run, such
/// as `latest`. Any other link of a task could lead to files that the user never gave to one.
final class HomeLinks {
    private lazy var origins = UploadCacheFolder()?.origins(for: "") ?? FileOrigins()

    /// Whether a run may follow every link on an absolute path.
    func mayFollow(_ path: String) -> Bool {
        NamedLinks.links(on: path).allSatisfy {
            FileOrigins().isUsersLink(at: $0) || origins.knows(Self.fact(about: $0))
        }
    }

    /// Remembers those of a download's `links` that lead into its own run's `paths`.
    static func remember(_ links: [String], into paths: [HomePath], _ origins: FileOrigins) {
        for link in links where LocalPath(link).linkTarget != nil {
            // A chain of links with a dangling end has no real path yet.
            guard let end = LocalPath(link).resolved,
                paths.contains(where: { end.lies(in: $0.real) })
            else { continue }
            origins.claim(Self.fact(about: link))
        }
    }

    /// The real path of a link's target, which need not exist.
    static func end(of link: String) -> String {
        let link = LocalPath(link)
        return LocalPath(link.linkTarget ?? link.path, in: link.parent.destination).destination
    }

    private static func fact(about link: String) -> String { "link \(link)\0\(end(of: link))" }
}
