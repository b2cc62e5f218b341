import ArgumentParser
import Foundation
import Runner
import Secrets

/// `daemon doctor`: whether this machine can run tasks, and what it will not enforce.
struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check whether this machine can run tasks.",
        discussion: """
            Reports missing prerequisites and any limits that this machine cannot enforce. It also \
            starts a real container and verifies that its read-only mounts are read-only, checks \
            whether --network outbound works, and lists the GPUs and other devices in the CDI specs.

            Exits with 0 if tasks can run here, and with 1 otherwise.

            Example:
              daemon doctor --data-dir /srv/magpie -o json
            """)

    /// The forms of the report.
    enum Form: String, ExpressibleByArgument, CaseIterable {
        case text, json
    }

    @Option(
        name: [.customShort("o"), .long], help: ArgumentHelp("Output format.", valueName: "format"))
    var output = Form.text

    @OptionGroup var dataDirectory: DataDirectoryOption

    @Option(
        help: ArgumentHelp(
            "OCI runtime to test (default: $MAGPIE_RUNTIME, else crun, else runc).",
            valueName: "program"))
    var runtime: String?

    @OptionGroup var resources: ResourceOptions

    /// Set in the child process that runs the container.
    @Option(help: .private) var trialFolder: String?
    @Flag(help: .private) var trialOutbound = false

    func run() async throws {
        if let trialFolder { return try await runContainer(in: trialFolder) }
        let (directory, service) = (dataDirectory.path, ServiceFile())
        // The service's node is examined with the service's options.
        let inherited = directory == service.dataDirectory ? service.variables : [:]
        let variables = DaemonSettings.environment(
            inherited.merging(ProcessInfo.processInfo.environment) { $1 })
        var findings = Doctor.examine(Doctor.machine(for: directory))
        findings += Doctor.examineImageTools()
        findings += try deviceFindings(variables)
        let runtime = runtime ?? variables["runtime"]?.last
        if !findings.contains(where: { $0.level == .error }) {
            let container = Doctor.tryContainer(for: directory, runtime: runtime) {
                ["doctor", "--trial-folder", $0]
            }
            if container.level == .ok {
                findings.append(
                    Doctor.tryOutboundNetwork(for: directory, runtime: runtime) {
                        ["doctor", "--trial-outbound", "--trial-folder", $0]
                    })
            }
            findings.append(container)
        }
        print(try DoctorCommand.report(findings, as: output))
        if findings.contains(where: { $0.level == .error }) { throw ExitCode(1) }
    }

    private func deviceFindings(_ variables: OptionTexts) throws -> [Doctor.Finding] {
        let settings = try ResourceSettings(variables.merging(resources.given) { $1 })
        let catalog = settings.readCatalog()
        return Doctor.examine(
            catalog, in: settings.cdiFolders, counts: settings.counts,
            offering: settings.inventory(of: catalog))
    }

    private func runContainer(in folder: String) async throws {
        do {
            umask(0o022)
            try RootlessUser.enter(for: folder, arguments: Array(CommandLine.arguments.dropFirst()))
            print(
                try await Doctor.runContainer(
                    in: folder, runtime: runtime, isOutbound: trialOutbound))
        } catch {
            print(error)
            throw ExitCode(1)
        }
    }

    static func report(_ findings: [Doctor.Finding], as form: Form) throws -> String {
        switch form {
        case .json:
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
            return String(decoding: try encoder.encode(findings), as: UTF8.self)
        case .text:
            let width = findings.map(\.subject.count).max() ?? 0
            return findings.map { finding in
                let level = finding.level.rawValue.padding(
                    toLength: 8, withPad: " ", startingAt: 0)
                let subject = finding.subject.padding(
                    toLength: width + 2, withPad: " ", startingAt: 0)
                return level + subject + finding.message
            }.joined(separator: "\n")
        }
    }
}
