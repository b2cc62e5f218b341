package import Model

/// Reads the quantities that people write on command lines.
package enum Quantities {
    /// The upper bound for `on-failure:N` and `max_attempts`.
    package static let restartsMax: UInt32 = 1_000_000
    /// The longest that an ended task may be kept, in seconds: ten years.
    package static let retainSecondsMax = 3_650.0 * 86_400

    /// Bytes such as `512M`, `512Mi`, `2GB` or `1048576`; all units are powers of 1,024.
    package static func bytes(_ text: String) throws(InvalidInput) -> UInt64 {
        let units: [Character: UInt64] = [
            "k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40, "p": 1 << 50, "e": 1 << 60,
        ]
        var digits = trimmed(text).lowercased()[...]
        if digits.hasSuffix("ib") { digits = digits.dropLast(2) }
        if digits.hasSuffix("b") { digits = digits.dropLast() }
        var factor: UInt64 = 1
        let beforeUnit = digits.hasSuffix("i") ? digits.dropLast() : digits
        if let last = beforeUnit.last, let unit = units[last] {
            factor = unit
            digits = beforeUnit.dropLast()
        }
        guard let number = Double(trimmed(digits)), number >= 0, number * Double(factor) < 1e18
        else {
            throw InvalidInput("\(text) is not a valid size; use 512M, 2Gi or a number of bytes")
        }
        return UInt64(number * Double(factor))
    }

    /// CPU cores such as `2` or `0.5`, or millicores such as `500m`; the caller checks the range.
    package static func cpus(_ text: String) throws(InvalidInput) -> Double {
        let word = trimmed(text)
        let isMillis = word.hasSuffix("m")
        guard let number = Double(word.dropLast(isMillis ? 1 : 0)), number.isFinite else {
            throw InvalidInput("\(text) is not a number of cores; use 2, 0.5 or 500m")
        }
        return isMillis ? number / 1_000 : number
    }

    /// The text without leading and trailing whitespace.
    static func trimmed(_ text: some StringProtocol) -> String {
        var rest = String(text.drop(while: \.isWhitespace))
        while rest.last?.isWhitespace == true { rest.removeLast() }
        return rest
    }

    /// Parses `HOST:CONTAINER[:ro|:rw]`.
    package static func volume(_ text: String) throws(InvalidInput) -> VolumeMount {
        let parts = text.fields(separatedBy: ":")
        let isReadOnly = parts.count == 3 && parts[2] == "ro"
        guard parts.count == 2 || isReadOnly || parts.count == 3 && parts[2] == "rw",
            parts[0].isAbsolutePath, parts[1].isAbsolutePath, parts[1] != "/"
        else {
            throw InvalidInput(
                field: "volumes",
                "\(text): expected HOST:CONTAINER[:ro] with absolute paths, such as "
                    + "/data:/mnt:ro")
        }
        guard !parts[0].fields(separatedBy: "/").contains("..") else {
            throw InvalidInput(
                field: "volumes", "\(text): the host path must not contain '..'")
        }
        return VolumeMount(source: parts[0], target: parts[1], isReadOnly: isReadOnly)
    }

    /// `never`, `on-node-loss`, `on-failure[:N]` or `always`; N counts restarts, as with docker.
    package static func restart(_ text: String) throws(InvalidInput) -> RestartPolicy {
        switch text {
        case "never": return .never
        case "on-node-loss": return .onNodeLoss
        case "on-failure": return .onFailure(restartsMax: nil)
        case "always": return .always
        default:
            guard text.hasPrefix("on-failure:"), let count = UInt32(text.dropFirst(11)),
                (1...restartsMax).contains(count)
            else {
                throw InvalidInput(
                    field: "restart",
                    "\(text) is not a valid restart policy; use never, on-node-loss, always or "
                        + "on-failure[:N] with N from 1 to \(restartsMax)")
            }
            return .onFailure(restartsMax: count)
        }
    }

    /// Parses how many disks must hold a task: 1 or more, or `majority` (`nil`).
    package static func ack(_ text: String) throws(InvalidInput) -> UInt32? {
        if text == "majority" { return nil }
        guard let count = UInt32(text), count >= 1 else {
            throw InvalidInput(
                field: "ack", "\(text) is not valid; use a number of 1 or more, or majority")
        }
        return count
    }

    /// Formats a restart policy.
    package static func text(_ policy: RestartPolicy) -> String {
        switch policy {
        case .never: "never"
        case .onNodeLoss: "on-node-loss"
        case .onFailure(let restartsMax): restartsMax.map { "on-failure:\($0)" } ?? "on-failure"
        case .always: "always"
        }
    }

    /// A size in the largest unit that leaves a whole number.
    package static func text(bytes: UInt64) -> String {
        for (unit, factor) in [("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10)] as [(String, UInt64)]
        where bytes > 0 && bytes.isMultiple(of: factor) {
            return "\(bytes / factor)\(unit)"
        }
        return "\(bytes)"
    }

    /// A number, without a fraction if it is whole.
    package static func text(number: Double) -> String {
        number == number.rounded() ? "\(Int(number))" : "\(number)"
    }

    /// A point in time as RFC 3339 with milliseconds, in UTC.
    package static func text(_ time: WallTime) -> String { time.description }
}
