import Console
import ControlAPI
import FileTrees

/// Lists the files that are uploaded with a task and those that are excluded, with sizes, for
/// `init` and `--dry-run`.
struct UploadReport {
    let sizes: UploadSizes
    private let plan: UploadPlan

    private static let shownMax = 8
    /// The maximum number of excluded files and folders whose size is measured.
    private static let measuredMax = 1_000

    /// Builds the report by scanning all folders, without reading any file's content.
    init(of plan: UploadPlan) throws {
        var options = PackOptions()
        (options.auditsLinks, options.rootPaths) = (true, [plan.project?.top].compactMap { $0 })
        let sources = plan.sources.filter { !$0.destination.isBeyondProject }
        (self.plan, sizes) = (plan, try UploadSizes(of: sources, options: options))
    }

    /// Formats a list such as `data (2.1 GiB), src (40 KiB) and 3 more`.
    static func list(_ parts: [(path: TreePath, sizeBytes: UInt64)]) -> String {
        parts.prefix(shownMax).map {
            "\(Shell.quoted("\($0.path)")) (\(UsageText.bytes($0.sizeBytes)))"
        }.listed(of: parts.count)
    }

    var fields: [Fields.Field] {
        let total = UsageText.size(bytes: sizes.total.sizeBytes, entries: sizes.total.entryCount)
        guard let project = plan.project else {
            return [("Files sent", plan.sources.isEmpty ? "none" : total)]
        }
        let causes: KeyValuePairs<Exclusion, String> = [
            .rule: "by .magpieignore", .environment: "unless the command uses it",
            .build: "unless the command names it",
            .cache: "as a cache", .unreadable: "since you cannot read it",
        ]
        let staying = causes.compactMap { cause, text -> Fields.Field? in
            let paths = plan.exclusions.filter { $0.value == cause && !$0.key.isBytecode }.keys
                .sorted()
            let parts = paths.enumerated().map { number, path in
                let source = PackSource(path: "\(project.top)/\(path)", destination: path)
                return (
                    path,
                    number < Self.measuredMax
                        ? (try? TreePacker.measure([source]))?.sizeBytes ?? 0 : 0
                )
            }
            return parts.nonEmpty.map {
                ("Stays", "\(Self.list($0.sorted { $0.1 > $1.1 })), \(text)")
            }
        }
        return [
            ("Project", project.top), ("Files sent", total),
            ("Largest", Self.list(sizes.parts.filter { $0.sizeBytes > 0 })),
        ]
            + staying + [
                (
                    "Stays",
                    project.outerRepository.map {
                        "Git's history, since the repository begins in \($0)"
                    }
                )
            ]
    }
}
