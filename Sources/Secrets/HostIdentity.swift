import Glibc

/// Identifies a machine, to distinguish hosts that share a data directory.
package struct HostIdentity: Equatable, Sendable {
    /// The file in a data directory that names the machine that has last opened it.
    package static let fileName = "node.host"

    /// The host name, with `_` for characters that are unsafe in a file or systemd unit name.
    package let name: String
    /// The `/etc/machine-id`, or empty; machines cloned from one image may share it.
    private let machine: String

    /// Makes an identity from a host name and a machine ID.
    package init(name: String, machine: String) { (self.name, self.machine) = (name, machine) }

    /// This machine.
    package init() {
        var bytes = [CChar](repeating: 0, count: Int(NI_MAXHOST))
        gethostname(&bytes, bytes.count - 1)
        let characters = bytes.prefix { $0 != 0 }.map {
            Character(Unicode.Scalar(UInt8(truncatingIfNeeded: $0)))
        }
        name = String(
            characters.map {
                $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) ? $0 : "_"
            })
        machine = (try? TextFile(path: "/etc/machine-id"))?.lines.first?.text ?? ""
    }

    /// Reads which machine last opened a data directory; releases before 0.4.0 did not record it.
    package init?(owning directory: String) {
        let lines = (try? TextFile(path: "\(directory)/\(Self.fileName)"))?.lines.map(\.text) ?? []
        guard let name = lines.first, !name.isEmpty else { return nil }
        self.init(name: name, machine: lines.dropFirst().first ?? "")
    }

    /// The content of the `node.host` file.
    package var text: String { "\(name)\n\(machine)\n" }

    /// Whether `other` is surely a different machine, and not this one renamed.
    package func isOtherMachine(to other: HostIdentity) -> Bool {
        name != other.name && (machine != other.machine || machine.isEmpty)
    }
}
