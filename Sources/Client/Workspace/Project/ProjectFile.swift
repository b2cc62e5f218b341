import APIClient
import Console
import ControlAPI
import FileTrees
import Foundation
import Model
import Secrets

/// The defaults in a `magpie.toml`; its keys are the options of `client run`.
package struct ProjectFile: Sendable {
    /// The file's name.
    package static let name = "magpie.toml"

    /// The values of the task options, and of the client's own, by name and in command-line syntax.
    package private(set) var options: [String: [String]] = [:]
    /// The items of `env`: `NAME` or `NAME=VALUE`.
    package private(set) var variables: [String] = []
    /// The absolute paths of the files in `env-file`.
    package private(set) var variableFiles: [String] = []
    /// The absolute paths of the installed folders in the `with` key of `magpie.toml`.
    private(set) var installed: [String] = []
    private(set) var uploads: [PackSource] = []
    /// The absolute paths in the home that are part of every run.
    private(set) var homePaths: [String] = []
    /// Those of `homePaths` that come from the user's own settings for this project.
    private(set) var personalPaths: [String] = []
    /// Whether the files that a task deletes go at home too.
    private(set) var deletes = false
    /// The real paths in the home about which the client no longer asks or warns.
    private var declined: [String] = []

    /// How many values a key takes.
    private enum Form { case flag, single, list }

    /// All keys: the client's own options, and the task options that a project may have.
    private static let forms: [String: Form] = TaskOption.all.reduce(into: [
        "with": .list, "upload": .list, "download": .list, "home-path": .list,
        "no-home-path": .list,
        "env-file": .list, "follow": .flag, "with-env": .flag, "without-env": .flag,
        "no-cache": .flag,
        "pull": .single, "max-parallel": .single, "max-failures": .single,
    ]) { forms, option in
        guard let key = option.projectKey else { return }
        forms[key] =
            option.flag?.valueName == nil
            ? .flag : option.isList || key == "checkpoint" ? .list : .single
    }
    /// The keys that `client init` of 0.8.0 wrote, and that now choose nothing.
    private static let retiredKeys: Set = ["checkpoint-outputs", "slurm"]
    static let sizeBytesMax = 256 << 10

    init() {}

    /// Reads the `magpie.toml` of the project whose root is `top`.
    init(at path: String, in top: String) throws {
        do {
            guard LocalPath(path).type == S_IFREG else { throw TextFile.Failure.notText }
            let entries = try TOMLReader.entries(
                in: TextFile(path: path, sizeBytesMax: Self.sizeBytesMax))
            for entry in entries { try add(entry, in: top) }
            do throws(InvalidInput) {
                var trial = SpecView(command: ["true"])
                try fill(&trial, for: .project)
                _ = try trial.spec()
            } catch {
                let key = TaskOption.all.first { $0.key == error.field }?.flag?.name
                let entry = entries.last { Self.key(of: $0) == key } ?? entries.last
                throw TOMLReader.Failure(
                    line: entry?.line ?? 1, cause: "\(entry.map(Self.key) ?? ""): \(error.cause)")
            }
        } catch let failure as TOMLReader.Failure {
            throw ClientFailure("\(path), line \(failure.line): \(failure.cause)", code: 125)
        } catch {
            throw ClientFailure("\(path) \(error)", code: 125)
        }
    }

    /// Adds the paths in the home from the user's own settings for this project.
    mutating func add(personal file: ProjectFile) {
        homePaths += file.homePaths
        personalPaths += file.homePaths
        declined += file.declined
    }

    /// Leaves a key out, as `--no-default` does.
    mutating func remove(_ written: String) throws {
        let key = written.replacing("_", with: "-")
        guard Self.forms[key] != nil || Self.retiredKeys.contains(key) else {
            throw ClientFailure(run: "--no-default: \(Self.refusal(of: written))")
        }
        options[key] = nil
        switch key {
        case "env": variables = []
        case "env-file": variableFiles = []
        case "with": installed = []
        case "upload": uploads = []
        case "home-path": homePaths = []
        case "delete": deletes = false
        default: break
        }
    }

    /// The absolute paths of the installed folders and uploads that are sent besides the project.
    package var paths: [String] { installed + uploads.map(\.path) }

    /// What the task options give a task outside the project, as the user is asked to confirm it.
    var outsideOptions: [String] {
        TaskOption.all.filter(\.reachesOutside).compactMap(\.projectKey).flatMap {
            key -> [String] in
            guard let values = options[key] else { return [] }
            return key == "volume"
                ? values : values.map { "--\(key) \($0)" }.nonEmpty ?? ["--\(key)"]
        }
    }

    /// Whether the user has said that an absolute path stays at home.
    func keepsHome(_ path: String) -> Bool {
        !declined.isEmpty && declined.contains(where: LocalPath(path).destination.lies)
    }

    /// Adds the defaults of a scope that the spec does not outrank, and returns those options.
    @discardableResult
    func fill(_ spec: inout SpecView, for scope: TaskOption.Scopes) throws(InvalidInput)
        -> [TaskOption]
    {
        let given = spec
        let replaced =
            TaskOption.all.filter { !$0.arguments(given).isEmpty }.flatMap(\.replaces)
            + (given.namesGPUs ? ["gpu_memory"] : [])
        var taken: [TaskOption] = []
        for option in TaskOption.all
        where option.scopes.contains(scope) && !replaced.contains(option.key) {
            guard let key = option.projectKey, let values = options[key] else { continue }
            // Without a checkpoint, the settings of one mean nothing.
            guard !key.hasPrefix("checkpoint-") || spec.checkpoint != nil else { continue }
            let own = option.arguments(given).filter { $0 != "--\(key)" }
            if option.isList {
                let subjects = own.map { Self.subject(of: $0, in: key) }
                try option.parse(
                    values.filter { !subjects.contains(Self.subject(of: $0, in: key)) } + own, &spec
                )
            } else if option.arguments(given).isEmpty {
                try option.parse(values, &spec)
                if key == "checkpoint" { spec.moreCheckpoints = Array(values.dropFirst()).nonEmpty }
            } else {
                continue
            }
            taken.append(option)
        }
        return taken
    }

    /// What an item of a list is about; one on the command line replaces a default with the same subject.
    private static func subject(of item: String, in key: String) -> String {
        key == "volume"
            ? (try? Quantities.volume(item).target) ?? item
            : String(item.prefix { !"=:".contains($0) })
    }

    private static func key(of entry: TOMLReader.Entry) -> String {
        let written = entry.path.joined(separator: ".").replacing("_", with: "-")
        let singular = String(written.dropLast())
        return forms[written] == nil && written.hasSuffix("s") && forms[singular] == .list
            ? singular : written
    }

    private static func refusal(of key: String) -> String {
        TaskOption.all.contains { $0.flag?.name == key && $0.projectKey == nil }
            ? "'\(key)' is for a single command; give it to 'client run' as --\(key)"
            : "unknown key '\(key)'; expected \(forms.keys.sorted().joined(separator: ", "))"
    }

    private mutating func add(_ entry: TOMLReader.Entry, in top: String) throws {
        let key = Self.key(of: entry)
        guard !Self.retiredKeys.contains(key) else { return }
        guard let values = entry.values, let form = Self.forms[key] else {
            throw TOMLReader.Failure(
                line: entry.line,
                cause: entry.values == nil
                    ? #"this file has no tables; write lines such as cpus = 2 and env = ["A=1"]"#
                    : Self.refusal(of: entry.path.joined(separator: ".")))
        }
        guard form == .list || values.count == 1 && options[key] == nil else {
            throw TOMLReader.Failure(line: entry.line, cause: "\(key) takes one value")
        }
        for value in values {
            do {
                try add(value.text, as: key, in: top)
            } catch {
                let cause = (error as? InvalidInput).map { "\(key): \($0.cause)" }
                throw TOMLReader.Failure(
                    line: value.line,
                    cause: cause ?? String(ClientFailure(error).cause.trimmingPrefix("--")))
            }
        }
    }

    /// Takes one value of a key.
    mutating func add(_ text: String, as key: String, in top: String) throws {
        let home = ProcessInfo.processInfo.environment["HOME"] ?? "~"
        let path = text.lies(in: "~") ? home + text.dropFirst() : text
        switch key {
        case "with": installed.append(try SoftwareChoice.named(path, in: top))
        case "upload": uploads.append(try UploadSource.parse(path, in: top))
        case "env-file": variableFiles.append(LocalPath(path, in: top).path)
        case "env":
            guard Grid.isName(text.keyAndValue?.key ?? text) else {
                throw InvalidInput("expected NAME or NAME=VALUE")
            }
            variables.append(text)
        case "home-path": homePaths.append(HomePathFinder.joining(path, to: top))
        case "no-home-path": declined.append(LocalPath(path, in: top).destination)
        case _ where Self.forms[key] == .flag:
            guard let isOn = Bool(text.lowercased()) else {
                throw InvalidInput("expected true or false")
            }
            if key == "delete" { deletes = isOn } else { options[key] = isOn ? [] : nil }
        default:
            try Self.check(text, as: key)
            options[key, default: []].append(text)
        }
    }

    private static func check(_ text: String, as key: String) throws {
        switch key {
        case "pull" where PullPolicy(rawValue: text) == nil:
            throw InvalidInput(
                "expected \(PullPolicy.allCases.map(\.rawValue).joined(separator: " or "))")
        case "max-parallel" where Int(text) == nil, "max-failures" where Int(text) == nil:
            throw InvalidInput("expected a whole number")
        case "checkpoint" where text.lies(in: "~"):
            throw InvalidInput(
                "name a folder in the project; give one in your home to 'client run'")
        case "timeout" where UInt32(text) != nil:
            throw InvalidInput("add a unit, as in \"\(text)m\" or \"\(text)s\"")
        case "download": _ = try DownloadGlobs([text])
        default: try TaskOption.all.first { $0.projectKey == key }?.check([text])
        }
    }
}

extension SpecView {
    /// Whether the options give a number of whole GPUs, even 0.
    var namesGPUs: Bool {
        gpus != nil || resources?.contains { $0.hasPrefix("gpu=") || $0.hasPrefix("gpu:") } == true
    }
}
