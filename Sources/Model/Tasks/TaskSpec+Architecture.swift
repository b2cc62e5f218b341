/// The value of `--arch`.
package enum ArchitectureChoice: Hashable, Sendable {
    /// The task has no program that is built for one architecture.
    case any
    case only(Architecture)

    /// Each value that users may give; the first name of a choice is the one that is shown.
    package static let names: [(name: String, value: Self)] =
        Architecture.allCases.flatMap { [("\($0)", .only($0)), ($0.imageName, .only($0))] }
        + [("any", .any)]

    /// The architecture, if the choice names one.
    package var architecture: Architecture? { if case .only(let one) = self { one } else { nil } }
}

extension ArchitectureChoice: WireCodable {
    package func encode(into writer: inout ByteWriter) {
        writer.bool(architecture != nil)
        architecture?.encode(into: &writer)
    }

    /// Decodes a choice.
    package init(from reader: inout ByteReader) throws(CodecError) {
        self = try reader.bool() ? .only(try Architecture(from: &reader)) : .any
    }
}

/// Which architecture a task's nodes must have.
extension TaskSpec {
    /// The architecture that the task needs, as `uname -m` prints it; `nil` if any serves.
    package var requiredArchitecture: String? {
        if let built = software?.architecture { return built }
        if let named = architecture ?? askedArchitecture?.architecture { return named.description }
        // Releases before 0.8.0 ran on x86-64 alone, and recorded nothing.
        return staysOnOneArchitecture ? Architecture.amd64.description : nil
    }

    /// Whether all attempts and ranks of the task must have the same architecture.
    ///
    /// Files and volumes may hold programs, and so may the results that a later step or attempt gets.
    package var staysOnOneArchitecture: Bool {
        if rootfs.imageName != nil || boxedRanks != nil { return true }
        return askedArchitecture != .any && (files != nil || !volumes.isEmpty || rootfs != .host)
    }
}
