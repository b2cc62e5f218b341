import ArgumentParser
import Foundation
import Glibc
import SimulationHarness

/// `simulate study`: runs the study that a YAML file describes.
struct StudyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "study",
        abstract: "Run a scheduling study from a YAML file and write a report.",
        discussion: StudyCommand.manual)

    @Argument(help: "Study file, in YAML.")
    var file: String

    @Option(
        help: ArgumentHelp(
            "Directory for the results. Defaults to study-NAME for the file NAME.yaml.",
            valueName: "dir"))
    var out: String?

    @Option(
        help: ArgumentHelp(
            "Number of runs in parallel. Defaults to the number of cores.", valueName: "count"))
    var jobs: Int?

    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "Override a parameter of the study file. Can be repeated.",
            valueName: "name=value"))
    var settings: [String] = []

    @Option(help: ArgumentHelp("Override the number of seeds.", valueName: "count"))
    var seeds: Int?

    func validate() throws {
        guard (1...1_024).contains(jobs ?? 1) else {
            throw ValidationError("--jobs must be between 1 and 1,024")
        }
        guard (1...StudyPlan.seedsMax).contains(seeds ?? 1) else {
            throw ValidationError("--seeds must be between 1 and \(StudyPlan.seedsMax)")
        }
        _ = try plan()
    }

    func run() async throws {
        let plan = try plan()
        let folder = out ?? "study-\(name)"
        do {
            _ = try await StudyRunner.report(on: plan, in: folder, jobs: jobs ?? .max)
        } catch let error as StudyFileError {
            throw ValidationError(error.description)
        }
        print(StudyFiles.written(to: folder))
    }

    private var name: String {
        URL(fileURLWithPath: file).deletingPathExtension().lastPathComponent
    }

    /// The study file's plan, with the command line's overrides.
    private func plan() throws -> StudyPlan {
        do {
            let studyFile = StudyFile(path: file)
            var plan = try studyFile.plan()
            for setting in settings {
                guard let equals = setting.firstIndex(of: "=") else {
                    throw ValidationError("--set '\(setting)' is not of the form name=value")
                }
                let name = String(setting[..<equals])
                do throws(StudyError) {
                    try plan.replace(
                        name, by: String(setting[setting.index(after: equals)...]))
                } catch { throw ValidationError("--set \(name): \(error)") }
                plan.command += " --set \(setting)"
            }
            if let seeds {
                plan.seedCount = seeds
                plan.command += " --seeds \(seeds)"
            }
            if !settings.isEmpty || seeds != nil { try studyFile.complete(&plan) }
            return plan
        } catch let error as StudyFileError {
            throw ValidationError(error.description)
        }
    }
}
