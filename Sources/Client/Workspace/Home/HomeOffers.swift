import Console
import ControlAPI
import FileTrees
import Glibc
import OperatingSystem

/// A path in the home that a run seems to need, and would not get.
struct HomeOffer {
    /// What leads there, as in `BLASTDB names`.
    let cause: String
    /// The path below the home.
    let name: String
    /// Its size, or that it is new.
    let size: String

    /// The path as `magpie.toml` has it.
    var path: String { "~/\(name)" }
}

/// Follows a run's variables, links, scripts and known tools into the home (decision 122).
struct HomeOffers {
    let finder: HomePathFinder
    let plan: UploadPlan
    let shell: [String: String]
    /// The variables that stay at home for their paths.
    let variables: [String]
    /// The names of the programs that the command starts.
    let programs: [String]

    private struct Lead {
        let cause: String
        let path: String
        /// Whether the path counts before it exists.
        var mayBeNew = false
        var allowsDots = false
    }

    /// The most paths in one question; the next run asks about the others.
    private static let countMax = 12
    /// The most entries of the project's folders that are checked for being links.
    private static let linkCountMax = 2_000
    /// The most entries of an offered folder; a larger one is better a data set.
    private static let entryCountMax = 200_000
    private static let keyEndings = [
        ".aws", ".gnupg", ".kdbx", ".key", ".kbx", ".p12", ".pem", ".ssh", "credentials.toml",
        "keys.json", "kubeconfig", "token",
    ].map { Array($0.utf8) }

    private var project: Project { finder.visible.project }
    private var words: [String] { ArgumentPaths.parts(of: plan.command) }

    /// All that the user has not answered for yet; none lies inside another.
    var all: [HomeOffer] {
        let scripts = ProjectCode.paths(inScriptsOf: plan.command).map {
            Lead(cause: "the script names", path: $0, mayBeNew: true)
        }
        return offers(for: variableLeads + linkLeads + scripts + toolLeads)
    }

    /// The line on known tools for a run that cannot ask; the other leads have their own.
    var toolNotice: String? {
        offers(for: toolLeads).nonEmpty.map { all in
            "\(all[0].cause) \(all.map(\.path).abridged), which the task will not see; to send that, add: "
                + all.map { "--home-path \(Shell.quoted("\(finder.home.real)/\($0.name)"))" }
                .joined(separator: " ")
        }
    }

    private var variableLeads: [Lead] {
        let names = variables.filter { !KnownTools.movesModels($0) && !$0.contains("CACHE") }
        let used = ProjectCode.mentioned(names, in: project)
        return names.flatMap { name in
            (VisiblePaths.path(in: shell[name] ?? "")).fields(separatedBy: ":").map {
                Lead(cause: "\(name) names", path: $0, mayBeNew: used.contains(name))
            }
        }
    }

    private var linkLeads: [Lead] {
        let named = words.flatMap {
            LocalPath(HomePathFinder.joining($0, to: project.folder)).ancestry
        }
        let near = [project.folder, project.top, "\(project.top)/data"].distinct.flatMap {
            LocalPath($0).entries
        }
        return (named + near.prefix(Self.linkCountMax)).distinct.compactMap { path in
            let link = LocalPath(path)
            guard let target = link.linkTarget, let folder = link.parent.resolved,
                folder.lies(in: project.top),
                finder.links.mayFollow(path),
                case let end = HomePathFinder.joining(target, to: folder),
                finder.home.name(of: end) != nil, finder.visible.missing(end) != nil,
                !project.file.keepsHome(end),
                plan.hasLink(at: link.below(project.top))
            else { return nil }
            return Lead(
                cause: "the link \(Shell.quoted(link.way(from: project.folder))) leads to",
                path: end)
        }
    }

    private var toolLeads: [Lead] {
        lazy var code =
            ProjectCode.text(of: project, and: words) + plan.command.joined(separator: "\n") + "\n"
        let runsPython =
            programs.contains(where: LocalCommand.isPython)
            || plan.software?.siteFolders.isEmpty == false
        return KnownTools.homeUsers.filter { shell[$0.variable] == nil }.flatMap { tool -> [Lead] in
            let isRun = programs.contains(tool.name)
            let leads = (tool.written + tool.read).map {
                Lead(
                    cause: "\(tool.name) uses", path: "\(finder.home.real)/\($0)",
                    mayBeNew: isRun && tool.written.contains($0), allowsDots: true)
            }.filter { $0.mayBeNew || Files.exists($0.path) }
            let signs =
                tool.signs
                + ["import ", "from "].flatMap { start in
                    " .,;\r\n".unicodeScalars.map { "\(start)\(tool.name)\($0)" }
                }
            return !leads.isEmpty
                && (isRun || runsPython && signs.contains { strstr(code, $0) != nil }) ? leads : []
        }
    }

    private func offers(for leads: [Lead]) -> [HomeOffer] {
        var offers: [HomeOffer] = []
        for lead in leads where offers.count < Self.countMax {
            let chain = finder.paths(for: lead.path, allowsDots: lead.allowsDots)
            guard let first = chain.first, let end = chain.last, end.link == nil,
                !project.file.keepsHome(end.real),
                !offers.contains(where: { first.name.lies(in: $0.name) }),
                PythonEnvironment(at: end.real) == nil,
                let size = Files.exists(end.real) ? Self.size(of: end) : lead.mayBeNew ? "new" : nil
            else { continue }
            offers.removeAll { $0.name.lies(in: first.name) }
            offers.append(HomeOffer(cause: lead.cause, name: first.name, size: size))
        }
        return offers
    }

    /// The size of a path; `nil` if it may have a login or a key, or cannot be searched for one.
    private static func size(of path: HomePath) -> String? {
        let head = String(
            decoding: LocalPath(path.real).content(sizeBytesMax: 16 << 10)?.prefix { $0 != 0 }
                ?? [], as: UTF8.self)
        let settings = head.filter { !" \"".contains($0) }.replacing(":", with: "=").replacing(
            "key-data", with: "secret")
        var isRefused = [head, settings].contains { VariableNames.isSecret("", value: $0) }
        var (options, count) = (PackOptions(), 0)
        options.filter = { path, _ in
            count += 1
            let name = path.name
            if count > entryCountMax || PrivateFiles.isSecret(name)
                || keyEndings.contains(where: { name.suffix($0.count).elementsEqual($0) })
            {
                isRefused = true
            }
            return .include
        }
        options.isCanceled = { isRefused }
        let total = try? TreePacker.measure([path.source], options: options)
        return isRefused ? nil : total.map { UsageText.bytes($0.sizeBytes) }
    }
}
