import Console
import Foundation
import Glibc
import Model

/// A command with the state that it inherits from its caller, for running on any node.
package struct ShellState: Equatable, Sendable {
    private let command: [[UInt8]]
    private let variables: Variables
    /// The job's initial variables on the caller's node.
    private let original: Variables
    private let limits: SoftLimits
    private let folder: String
    private let mask: mode_t

    init(_ command: [[UInt8]], _ variables: Variables, _ limits: SoftLimits, on site: JobSite) {
        (self.command, self.variables, self.limits) = (command, variables, limits)
        (original, folder, mask) = (
            site.variables, FileManager.default.currentDirectoryPath, umask(0)
        )
        umask(mask)
    }

    /// Changes to the folder in which `srun` was called, and returns the process to start.
    ///
    /// Variables that the job script left unchanged, such as those for devices, get this node's
    /// values.
    func enter(on site: JobSite) throws -> JobProcess {
        guard chdir(folder) == 0 else {
            throw ClientFailure(
                "\(site.host) cannot enter \(folder); use a shared folder, or srun mkdir")
        }
        umask(mask)
        var own = variables
        for (name, value) in site.variables.values
        where own.values[name] == original.values[name] && !name.hasPrefix("SLURM_") {
            own.values[name] = value
        }
        own.setSlurm("NODEID", to: site.node)
        if LocalPath(own["PWD"] ?? "").resolved != folder { own["PWD"] = folder }
        if site.variables != original, LocalPath(own["TMPDIR"] ?? "").type != S_IFDIR {
            own["TMPDIR"] = "/tmp"
        }
        return JobProcess(command: command, variables: own, limits: limits)
    }

    init(_ reader: inout ByteReader) throws {
        command = try reader.several { try $0.sizedBytes() }
        (variables, original) = try (
            Variables(block: reader.sizedBytes()), Variables(block: reader.sizedBytes())
        )
        (limits, folder, mask) = try (
            SoftLimits(reader.sizedText()), reader.sizedText(), reader.varint32()
        )
    }

    func write(to writer: inout ByteWriter) {
        writer.number(command.count)
        for bytes in command + [variables.block, original.block] { writer.blob(bytes) }
        for text in [limits.description, folder] { writer.string(text) }
        writer.number(Int(mask))
    }
}
