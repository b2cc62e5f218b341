// swift-tools-version: 6.2
import PackageDescription

// Runs Magpie's decoders under libFuzzer; see `Scripts/fuzz`. This is a separate package because
// all of it is built with coverage instrumentation. Its sources are the repository's.

let settings: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    // -Onone builds in a third of the time, and runs half as fast.
    .unsafeFlags(["-sanitize=fuzzer", "-Onone"]),
    // The decoder tables refer to internal types, which need testable imports.
    .unsafeFlags(["-enable-testing"]),
]

let fuzzer: [LinkerSetting] = [.unsafeFlags(["-sanitize=fuzzer", "-use-ld=lld"])]

func core(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(
        name: name, dependencies: dependencies, path: "Core/\(name)", swiftSettings: settings)
}

let package = Package(
    name: "magpie",
    dependencies: [
        .package(url: "https://github.com/apple/swift-crypto", exact: "4.5.2"),
        .package(url: "https://github.com/jpsim/Yams", exact: "6.2.2"),
    ],
    targets: [
        .systemLibrary(name: "Zstd", path: "Core/Zstd"),
        .systemLibrary(name: "Sodium", path: "Core/Sodium"),
        .systemLibrary(name: "Seccomp", path: "Core/Seccomp"),
        .systemLibrary(name: "LibFuzzer"),
        .target(name: "CShims", path: "Core/CShims"),
        .target(name: "EmbeddedFiles", path: "Core/EmbeddedFiles"),
        .target(name: "MutationFlag", path: "Core/MutationFlag"),
        core("Model", ["MutationFlag"]),
        core("Cron", ["Model"]),
        core("CRDT"),
        core("Gossip", ["Model", "Sodium"]),
        core("Raft", ["Model"]),
        core("Lock", ["Model", "Raft"]),
        core("Messaging", ["Gossip"]),
        core("Table", ["CRDT", "Gossip"]),
        core("Content", ["Messaging", "Table"]),
        core("Execution", ["Content", "Lock"]),
        core("Scheduling", ["Execution", "Cron"]),
        core("Administration", ["Execution"]),
        core("Reports", ["Scheduling", "Administration"]),
        core("Notifications", ["Reports"]),
        core("Cluster", ["Notifications"]),
        .target(
            name: "ProtocolInspection", dependencies: ["Cron", "Gossip", "Lock"],
            path: "ProtocolInspection", swiftSettings: settings),
        .target(
            name: "NodeInspection", dependencies: ["Cluster", "ProtocolInspection"],
            path: "NodeInspection", swiftSettings: settings),
        .target(name: "Secrets", path: "Core/Secrets", swiftSettings: settings),
        core("OperatingSystem", ["Model", "CShims"]),
        core(
            "FileTrees",
            [
                "Model", "Secrets", "Zstd", "CShims", "OperatingSystem",
                .product(name: "Crypto", package: "swift-crypto"),
            ]),
        .target(
            name: "Stores", dependencies: ["FileTrees"], path: "Core/Runner/Stores",
            swiftSettings: settings),
        .target(
            name: "Runner",
            dependencies: ["Stores", "Seccomp", .product(name: "Yams", package: "Yams")],
            path: "Core/Runner", exclude: ["Stores"], swiftSettings: settings),
        .target(
            name: "ControlAPI", dependencies: ["Model", "EmbeddedFiles"], path: "Core/ControlAPI",
            exclude: ["openapi.json"], swiftSettings: settings),
        .target(
            name: "SimulationHarness",
            dependencies: ["Cluster", "NodeInspection"],
            path: "Harness", swiftSettings: settings),
        .target(
            name: "Fuzzing",
            dependencies: [
                "Model", "Gossip", "Raft", "Lock", "Cluster", "FileTrees", "Runner", "ControlAPI",
                "Cron", "ProtocolInspection",
            ], path: "Table", swiftSettings: settings),
        .executableTarget(
            name: "Fuzz", dependencies: ["Fuzzing", "LibFuzzer", "Model"], swiftSettings: settings,
            linkerSettings: fuzzer),
        // Records encodings from simulated nodes for the checked-in corpus.
        .executableTarget(
            name: "Record",
            dependencies: ["Fuzzing", "Model", "Gossip", "ControlAPI", "SimulationHarness"],
            swiftSettings: settings, linkerSettings: fuzzer),
    ]
)
