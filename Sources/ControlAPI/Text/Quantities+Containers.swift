package import Model

extension Quantities {
    /// Parses `SIGTERM`, `TERM`, `15` or `RTMIN+3`.
    package static func signal(_ text: String) throws(InvalidInput) -> Int32 {
        guard let number = SignalName.number(text) else {
            throw InvalidInput(
                "unknown signal \(text); use a name such as INT or SIGUSR1, or a number "
                    + "from 1 to \(SignalName.numberMax)")
        }
        return number
    }

    /// Parses `PATH[:size=SIZE]`.
    package static func tmpfs(_ text: String) throws(InvalidInput) -> TmpfsMount {
        let parts = text.fields(separatedBy: ":")
        guard parts.count <= 2, ContainerOptions.isMountTarget(parts[0]),
            parts[0].utf8.count <= ContainerOptions.textSizeBytesMax
        else {
            throw InvalidInput(
                field: "tmpfs",
                "\(text): expected PATH[:size=SIZE] with an absolute path outside /proc "
                    + "and /sys, such as /scratch:size=64M")
        }
        guard parts.count == 2 else { return TmpfsMount(target: parts[0]) }
        guard parts[1].hasPrefix("size=") else {
            throw InvalidInput(field: "tmpfs", "\(text): the only supported option is size=SIZE")
        }
        let size: UInt64
        do {
            size = try bytes(String(parts[1].dropFirst(5)))
        } catch {
            throw InvalidInput(field: "tmpfs", "\(text): \(error.cause)")
        }
        guard size >= 4_096 else {
            throw InvalidInput(
                field: "tmpfs", "\(text): \(size) bytes is less than the minimum of 4K")
        }
        return TmpfsMount(target: parts[0], sizeBytes: size)
    }

    /// Parses `NAME=SOFT[:HARD]`, where a limit is a number or `unlimited`.
    package static func ulimit(_ text: String) throws(InvalidInput) -> Ulimit {
        let problem = InvalidInput(
            field: "ulimits",
            "\(text): expected NAME=SOFT[:HARD], such as nofile=1024:2048; valid names " + "are "
                + Ulimit.Kind.allCases.map(\.name).joined(separator: ", "))
        let sides = text.split(separator: "=", omittingEmptySubsequences: false)
        guard sides.count == 2, let kind = Ulimit.Kind(name: sides[0]) else { throw problem }
        let values = sides[1].split(separator: ":", omittingEmptySubsequences: false).map {
            ["unlimited", "-1"].contains($0) ? UInt64.max : UInt64($0)
        }
        guard (1...2).contains(values.count), let soft = values[0],
            let hard = values.count == 2 ? values[1] : soft
        else { throw problem }
        guard soft <= hard else {
            throw InvalidInput(
                field: "ulimits", "\(text): the soft limit is higher than the hard limit")
        }
        return Ulimit(kind: kind, soft: soft, hard: hard)
    }
}
