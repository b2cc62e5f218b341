import Console
import ControlAPI
import Model

extension SlurmArguments {
    /// The value of `--ntasks-per-node` or `--tasks-per-node`.
    package var tasksPerNode: Int? {
        get throws { try count("ntasks-per-node") ?? count("tasks-per-node") }
    }

    /// The GPUs that are asked for, and by which option.
    package var gpuWish: (option: String, type: String?, count: Int)? {
        get throws {
            let flag = last(of: "gpus", "gpus-per-node", "gpus-per-task")
            let gpu =
                try flag.map { try Self.generic("gpu:\($0.value)") }
                ?? resources("gres").first { $0.name == "gpu" }
            return gpu.map { (flag?.name ?? "gres", $0.type, $0.count) }
        }
    }

    /// The first letter of `--open-mode`.
    package var openMode: String? {
        get throws {
            guard let mode = self["open-mode"] else { return nil }
            guard !mode.isEmpty, ["append", "truncate"].contains(where: { $0.hasPrefix(mode) })
            else { throw ClientFailure(slurmUsage: "Invalid --open-mode; use append or truncate") }
            return String(mode.prefix(1))
        }
    }

    /// The items of `--gres` or `--licenses`.
    package func resources(_ option: String) throws -> [(name: String, type: String?, count: Int)] {
        try (self[option] ?? "").fields(separatedBy: ",")
            .filter { !$0.isEmpty && $0.lowercased() != "none" }.map(Self.generic)
    }

    /// The value of an option that counts something.
    package func count(_ option: String) throws -> Int? {
        guard let text = self[option] else { return nil }
        let countMax = Self.countMax
        guard let count = Int(text), (1...countMax).contains(count) else {
            throw ClientFailure(
                slurmUsage:
                    "Invalid numeric value \"\(text)\" for --\(option); use 1 to \(countMax)")
        }
        return count
    }

    /// Parses the value of `--nodes`: `MIN[-MAX]`.
    package static func nodeRange(_ text: String) throws -> ClosedRange<Int> {
        let ends = text.fields(separatedBy: "-").map { Int($0) ?? 0 }
        guard ends.count <= 2, let least = ends.first, let most = ends.last,
            RankSpec.counts.contains(least), least <= most
        else {
            throw ClientFailure(
                slurmUsage: "Invalid numeric value \"\(text)\" for --nodes; use 1 to "
                    + "\(RankSpec.counts.upperBound), or a range such as 2-4")
        }
        return least...most
    }

    /// The maximum value of any option that is a count.
    private static let countMax = 1 << 14

    /// Parses a generic resource of `--gres`: `NAME[:TYPE][:COUNT]`.
    private static func generic(_ text: String) throws -> (name: String, type: String?, count: Int)
    {
        var parts = text.fields(separatedBy: ":")
        let count = parts.count > 1 ? parts.last.flatMap { Int($0) } : nil
        if count != nil { parts.removeLast() }
        guard parts.count <= (parts[0] == "gpu" ? 2 : 1), !parts.contains(""),
            (0...countMax).contains(count ?? 1)
        else {
            throw ClientFailure(
                "Invalid generic resource (gres) specification '\(text)'; use NAME:COUNT or "
                    + "gpu:TYPE:COUNT")
        }
        return (parts[0], parts.dropFirst().first, count ?? 1)
    }
}

extension Int {
    /// The largest share when this number is split evenly `count` ways.
    package func share(among count: Int) -> Int { (self + count - 1) / count }

    /// This number split into `count` even shares, largest first.
    func shares(among count: Int) -> [Int] { (0..<count).map { (self - $0).share(among: count) } }
}
