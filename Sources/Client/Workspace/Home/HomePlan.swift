import Console
import ControlAPI
import Foundation
import Model
import OperatingSystem

/// What a project's run takes from the user's home besides its environment, and what it brings there.
struct HomePlan: Sendable {
    let home: UserHome
    /// The cached models that the command or the project's code names.
    private(set) var models: [CachedModel] = []
    private(set) var paths = HomePaths()

    private let project: Project
    private let words: [String]

    /// The most cached models that are sent by name.
    private static let modelCountMax = 24

    /// `words` are the command's possible paths, and the values of its options.
    init(of project: Project, in home: UserHome, words: [String]) {
        (self.project, self.home, self.words) = (project, home, words)
    }

    /// Chooses the models; returns a warning if there are too many.
    mutating func chooseModels(_ shell: [String: String]) -> String? {
        let cached = CachedModel.all(shell).filter {
            LocalPath($0.path).resolved?.lies(in: project.top) == false
        }
        guard !cached.isEmpty else { return nil }
        let (command, code) = (
            words.joined(separator: "\n"), ProjectCode.text(of: project, and: words)
        )
        let named =
            cached.filter { $0.isNamed(in: command) }
            + cached.filter { !$0.isNamed(in: command) && $0.isNamed(in: code) }
        models = Array(named.prefix(Self.modelCountMax))
        return named.dropFirst(Self.modelCountMax).first.map {
            "only \(Self.modelCountMax) of the \(named.count) cached models that the project names go along; "
                + "for another, add: --with \(Shell.quoted($0.path))"
        }
    }

    /// Chooses the paths that are part of the run; `shared` lists the folders that all nodes have.
    mutating func choosePaths(
        _ visible: VisiblePaths, beside software: SoftwarePlan?, hasPython: Bool,
        shared: () async -> [String]
    ) async throws {
        let taken = software?.places ?? []
        paths = try HomePaths(among: words, in: home, visible, taken: taken)
        if !paths.all.isEmpty, let shared = await shared().nonEmpty {
            paths = try HomePaths(among: words, in: home, visible, taken: taken + shared)
        }
        for (package, folder) in KnownTools.stagingFolders {
            let sites = software?.siteFolders ?? []
            let isUsed =
                sites.contains { Files.exists("\($0)/\(package)") }
                || hasPython && !ProjectCode.mentioned(["import \(package)"], in: project).isEmpty
            if isUsed, visible.missing("\(home.real)/\(folder)") != nil,
                !taken.contains(where: "\(home.real)/\(folder)".lies)
            {
                paths.addOutput(folder, in: home)
            }
        }
    }

    /// Names each model the first time that it goes with this project.
    var modelNotice: String? {
        let new = Memo.advice.add(models.map { project.key(for: $0.path) })
        return models.filter { new.contains(project.key(for: $0.path)) }.map { $0.names[0] }
            .nonEmpty.map {
                "sending \($0.joined(separator: ", ")) from your model cache, since the command or the code names "
                    + "\($0.count == 1 ? "it" : "them"); --without-env sends none"
            }
    }
}
