import ControlAPI
import FileTrees
import Foundation
import NodeIO
import Runner

/// Whether a node with given options can run on this host, and which limits it could not enforce.
struct HostFitness {
    private var obstacle: String?
    private var findings: [Doctor.Finding] = []

    /// Checks the options, and tests them in a container through `daemon doctor`.
    init(_ options: OptionTexts, directory: String) {
        do {
            var checked = options
            // The default user group is created when the node starts, so check with GID 0 instead.
            if geteuid() == 0, options["user-group"] == [UserGroup.name] {
                checked["user-group"] = ["0"]
            }
            let settings = try DaemonSettings(checked)
            guard settings.takesTasks else { return }
            let flags = ["runtime", "resource", "cdi-dir", "exclude-gpu", "software-dir"].flatMap {
                name in
                (options[name] ?? []).map { "--\(name)=\($0)" }
            }
            let doctor = try HostTool.attempt(
                ["\(DataMarks.programFolder)/daemon", "doctor", "--output=json"]
                    + ["--data-dir=\(directory)"] + flags)
            findings = HostLine.decode(String(decoding: doctor.output, as: UTF8.self)) ?? []
            if doctor.code != 0 {
                obstacle =
                    findings.first { $0.level == .error }.map(Self.sentence)
                    ?? "'daemon doctor' failed: \(doctor.errors.joined(separator: " "))"
            }
        } catch {
            obstacle = HostAgent.cause(error)
        }
    }

    func describe(in report: inout HostReport, options: OptionTexts = [:]) {
        report.obstacle = obstacle
        report.enforced = ["cpu", "memory", "pids", "swap", "disk"].filter { limit in
            findings.contains { $0.subject == "\(limit) limits" && $0.level == .ok }
        }
        // Skip the logout warning: `client cluster up` handles and reports systemd lingering.
        var settled = ["logging out"]
        if geteuid() != 0, report.node?.limits == true {
            report.enforced = ["cpu", "memory", "pids", "swap"]
            settled += ["limits", "outages"]
        }
        if options["default-on-partition"] == ["wait"] { settled.append("outages") }
        // Skip the software warning: `--software-dir` may have been added since the doctor ran.
        if options["software-dir"] != nil { settled.append("software") }
        report.remedies += findings.filter { $0.level == .warning && !settled.contains($0.subject) }
            .map(Self.sentence)
    }

    private static func sentence(_ finding: Doctor.Finding) -> String {
        "\(finding.subject): \(finding.message)"
    }
}
