import Model

/// The platforms that an image may have, in OCI terms.
struct Platform {
    /// The acceptable architectures, best first; never empty.
    private let architectures: [Architecture]
    /// The levels of x86-64 above the baseline that are acceptable, lowest first.
    private let variants: [String]

    /// This machine's architecture.
    static let architecture = Architecture.current.imageName
    static let current = "linux/\(architecture)"
    /// The levels of this processor; an arm64 machine cannot judge those of other nodes.
    private static let ownVariants =
        Architecture.current == .amd64
        ? variants(in: Files.text("/proc/cpuinfo") ?? "") : ["v2", "v3", "v4"]
    /// The versions of arm64 above the baseline, lowest first; Linux does not report a processor's.
    private static let armVariants =
        (1...9).map { "v8.\($0)" } + ["v9"] + (0...9).map { "v9.\($0)" }
    private static let baselines: [Architecture: [String]] = [
        .amd64: ["", "v1"], .arm64: ["", "v8", "8", "v8.0"],
    ]

    /// The platform of these architectures; without any, that of this machine.
    init(_ architectures: [Architecture] = [], variants: [String] = ownVariants) {
        self.architectures = architectures.isEmpty ? [.current] : architectures
        self.variants = variants
    }

    /// The architecture of an image that names none.
    var preferred: Architecture { architectures[0] }

    /// What is acceptable, as the end of an error.
    var need: String {
        architectures == [.current]
            ? "this node is \(Self.current)"
            : "it must be for "
                + architectures.map { "linux/\($0.imageName)" }.joined(separator: " or ")
    }

    func accepts(_ architecture: Architecture?) -> Bool {
        architecture.map(architectures.contains) ?? false
    }

    /// How well `OS/ARCHITECTURE[/VARIANT]` fits: lower is better, `nil` if it does not.
    ///
    /// The baseline variant ranks best, as with docker, since the image must also run on nodes with
    /// other processors.
    func rank(of platform: String) -> Int? {
        let parts = platform.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count >= 2, parts[0] == "linux", let kind = Architecture(parts[1]),
            let place = architectures.firstIndex(of: kind)
        else { return nil }
        let variant = parts.dropFirst(2).joined(separator: "/")
        let first = place * (variants.count + Self.armVariants.count + 1)
        if Self.baselines[kind]?.contains(variant) == true { return first }
        let higher = kind == .amd64 ? variants : Self.armVariants
        return higher.firstIndex(of: variant).map { first + $0 + 1 }
    }

    /// Reads the levels of x86-64 from the flags in `/proc/cpuinfo`.
    ///
    /// Source: System V x86-64 psABI, "Micro-Architecture Levels".
    static func variants(in processors: String) -> [String] {
        let line = processors.split(separator: "\n").first { $0.hasPrefix("flags") } ?? ""
        let flags = Set(line.split(separator: " "))
        let levels = [
            ("v2", "cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3"),
            ("v3", "avx avx2 bmi1 bmi2 f16c fma abm movbe xsave"),
            ("v4", "avx512f avx512bw avx512cd avx512dq avx512vl"),
        ]
        return levels.prefix { flags.isSuperset(of: $0.1.split(separator: " ")) }.map(\.0)
    }
}
