// swift-tools-version: 6.2
import PackageDescription

/// The programs and test targets to build, separated by spaces; the scripts set it.
///
/// Unset, it is everything but the benchmarks.
let chosen = Context.environment["MAGPIE_BUILD"]?.split(separator: " ").map(String.init)

// A newer compiler's new warnings must not stop a user's build. `Scripts/check` sets the variable.
#if compiler(>=6.3.2)
    let warningsAreErrors = Context.environment["MAGPIE_STRICT"] != nil
#else
    let warningsAreErrors = true
#endif

/// Settings that every Swift target shares: imports are internal.
let settings: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .treatAllWarnings(as: warningsAreErrors ? .error : .warning),
        // Tests run against the optimised build that ships. The libraries do not need this.
        .unsafeFlags(["-enable-testing"]),
    ]

func core(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: settings)
}

func client(_ name: String, _ dependencies: [Target.Dependency], in folder: String? = nil) -> Target
{
    .target(
        name: name, dependencies: dependencies, path: "Sources/Client/\(folder ?? name)",
        swiftSettings: settings)
}

func nio(_ name: String) -> Target.Dependency { .product(name: name, package: "swift-nio") }

let argumentParser = Target.Dependency.product(
    name: "ArgumentParser", package: "swift-argument-parser")

func inspection(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .target(
        name: name, dependencies: dependencies, path: "Simulations/\(name)", swiftSettings: settings
    )
}

/// The test targets that simulate whole clusters in their own code, and so are optimised.
///
/// For other tests, optimising costs more build time than it saves. These skip LLVM's passes for
/// the same reason: most of the gain comes from specialising generics.
let optimisedTests: Set = ["RaftTests", "TableTests"]

/// A module for shared test code or a virtual cluster; separate so that it is optimised.
func harness(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .target(
        name: name, dependencies: dependencies, path: "Tests/Harnesses/\(name)",
        swiftSettings: settings)
}

func tests(_ name: String, _ dependencies: [Target.Dependency], exclude: [String] = [])
    -> Target
{
    let flags = optimisedTests.contains(name) ? ["-Xfrontend", "-disable-llvm-optzns"] : ["-Onone"]
    return .testTarget(
        name: name, dependencies: dependencies + ["Mutations", "TestSupport"], exclude: exclude,
        swiftSettings: settings + [.unsafeFlags(flags)],
        linkerSettings: [.unsafeFlags(["-use-ld=lld"])])
}

/// Links Swift's libraries statically, so a program runs without them installed, starts sooner, and
/// is at least 10% faster.
///
/// `Packaging/Static` adds the C++ and SQLite libraries, whose dynamic binding would take 5% of
/// startup. Symbols are not exported: nothing looks them up, and each start would read them. Packed
/// relocations would need glibc 2.36.
let selfContained: [LinkerSetting] =
    [
        .unsafeFlags([
            "-static-stdlib", "-use-ld=lld", "-Xlinker", "--no-export-dynamic",
            "-L\(Context.packageDirectory)/Packaging/Static",
        ])
    ]
    // Foundation's libraries: modules compiled for both static and dynamic linking don't list them.
    + ["CoreFoundation", "_FoundationICU", "_FoundationCShims", "_FoundationCollections"].map {
        .linkedLibrary($0)
    }

/// Links a C program so that it needs the C library only.
///
/// SwiftPM links every executable with `swiftc`, which adds Swift's start file and `libswiftCore.so`.
/// Without the start file nothing refers to Swift's or C++'s static libraries, so none of their code
/// is linked in.
let withoutSwiftRuntime: [LinkerSetting] = [
    .unsafeFlags([
        "-nostartfiles", "-static-stdlib", "-use-ld=lld", "-Xlinker", "--no-export-dynamic",
        "-L\(Context.packageDirectory)/Packaging/Static",
    ])
]

/// Links a C program fully statically, so that it runs in any container.
let withoutLibraries: [LinkerSetting] = [
    .unsafeFlags(["-nostartfiles", "-static-executable", "-use-ld=lld"])
]

/// An executable that only runs a library's command line.
///
/// It is separate, or all that links the library, tests too, would inherit its linker settings.
func program(_ name: String, of library: String) -> Target {
    .executableTarget(
        name: name, dependencies: [.byName(name: library)], path: "Sources/Programs/\(library)",
        swiftSettings: settings, linkerSettings: selfContained)
}

let package = Package(
    name: "magpie",
    products: [
        .executable(name: "daemon", targets: ["DaemonProgram"]),
        .executable(name: "client", targets: ["ClientProgram"]),
        .executable(name: "magpie-launch", targets: ["Launcher"]),
        .executable(name: "magpie-guard", targets: ["Guard"]),
        .executable(name: "magpie-chunk", targets: ["Chunk"]),
        .executable(name: "simulate", targets: ["SimulateProgram"]),
        .executable(name: "benchmarks", targets: ["Benchmarks"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
        .package(url: "https://github.com/apple/swift-asn1", exact: "1.7.4"),
        .package(url: "https://github.com/apple/swift-certificates", exact: "1.21.1"),
        .package(url: "https://github.com/apple/swift-crypto", exact: "4.5.2"),
        .package(url: "https://github.com/apple/swift-http-types", exact: "1.8.0"),
        .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
        .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-http2", exact: "1.46.0"),
        .package(url: "https://github.com/apple/swift-nio-ssl", exact: "2.37.6"),
        .package(url: "https://github.com/apple/swift-system", exact: "1.8.1"),
        .package(url: "https://github.com/groue/GRDB.swift", exact: "7.10.0"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", exact: "2.28.1"),
        .package(url: "https://github.com/jpsim/Yams", exact: "6.2.2"),
        .package(url: "https://github.com/swift-server/async-http-client", exact: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", exact: "2.13.0"),
        .package(url: "https://github.com/swiftlang/swift-subprocess", exact: "1.0.2"),
    ],
    targets: [
        .systemLibrary(name: "Sodium"),
        .systemLibrary(name: "Seccomp"),
        .systemLibrary(name: "Zstd"),
        .target(name: "CShims"),
        .target(name: "EmbeddedFiles"),
        .target(name: "MutationFlag"),
        .target(name: "Mutations", dependencies: ["MutationFlag"], path: "Simulations/Mutations"),
        .executableTarget(name: "Launcher", linkerSettings: withoutSwiftRuntime),
        .executableTarget(name: "Guard", linkerSettings: withoutSwiftRuntime),
        .executableTarget(name: "Chunk", linkerSettings: withoutLibraries),

        // The pure core: no I/O, no clock, no system randomness (Tests/ArchitectureTests).
        core("Model", ["MutationFlag"]),
        core("Cron", ["Model"]),
        core("CRDT"),
        core("Gossip", ["Model", "Sodium"]),
        core("Raft", ["Model"]),
        core("Lock", ["Model", "Raft"]),

        // The rules of a node, from the bottom up (ARCHITECTURE.md). A target may also import what its
        // dependencies may.
        core("Messaging", ["Gossip"]),  // Messages to peers and clients.
        core("Table", ["CRDT", "Gossip"]),  // Which tasks exist, and their state.
        core("Content", ["Messaging", "Table"]),  // Files and images.
        core("Execution", ["Content", "Lock"]),  // Containers, checkpoints and logs.
        core("Scheduling", ["Execution", "Cron"]),  // Which task may start, and who claims it when.
        core("Administration", ["Execution"]),  // Join, evict, drain and leave.
        core("Reports", ["Scheduling", "Administration"]),  // Status, waits and health.
        core("Notifications", ["Reports"]),  // Which messages users get, and who sends them.
        core("Cluster", ["Notifications"]),  // `Node`, which routes between them.

        // The I/O layer of a real node.
        .target(
            name: "OperatingSystem", dependencies: ["Model", "CShims"], swiftSettings: settings),
        .target(
            name: "FileTrees",
            dependencies: [
                "Model", "Secrets", "Zstd", "CShims", "OperatingSystem",
                .product(name: "Crypto", package: "swift-crypto"),
            ], swiftSettings: settings),
        .target(
            name: "Stores", dependencies: ["FileTrees"], path: "Sources/Runner/Stores",
            swiftSettings: settings),
        .target(
            name: "Runner",
            dependencies: ["Stores", "Seccomp", .product(name: "Yams", package: "Yams")],
            exclude: ["Stores"],
            swiftSettings: settings),
        .target(
            name: "ControlAPI", dependencies: ["Model", "EmbeddedFiles"],
            exclude: ["openapi.json"], swiftSettings: settings),
        .target(name: "Secrets", swiftSettings: settings),
        .target(
            name: "NodeIO",
            dependencies: [
                "Model", "Gossip",
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "GRDB", package: "GRDB.swift"),
                nio("NIOCore"),
                nio("NIOPosix"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                nio("NIOTLS"),
                .product(name: "SwiftASN1", package: "swift-asn1"),
                .product(name: "X509", package: "swift-certificates"),
            ], swiftSettings: settings),
        program("DaemonProgram", of: "Daemon"),
        .target(
            name: "Daemon",
            dependencies: [
                "Model", "Gossip", "Cluster", "NodeIO", "Runner", "ControlAPI", "CShims", "Sodium",
                "Secrets", "FileTrees", "Cron", "EmbeddedFiles", "Splice",
                argumentParser,
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "HummingbirdTLS", package: "hummingbird"),
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "Logging", package: "swift-log"),
                nio("NIOCore"),
                nio("NIOHTTP1"),
                nio("NIOPosix"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
            ], swiftSettings: settings),
        program("ClientProgram", of: "Client"),
        .target(name: "Splice", dependencies: [nio("NIOCore")], swiftSettings: settings),

        // The client, from the bottom up (ARCHITECTURE.md).
        client("Console", ["ControlAPI", "OperatingSystem", "Secrets"]),
        client(
            "APIClient",
            [
                "Console", "FileTrees", "Splice", nio("NIOCore"), nio("NIOHTTP1"), nio("NIOPosix"),
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "NIOHPACK", package: "swift-nio-http2"),
                .product(name: "NIOHTTP2", package: "swift-nio-http2"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
            ]),
        client("Workspace", ["APIClient"]),
        client("Submission", ["Workspace"]),
        client("JobRuntime", ["Console"]),
        client("Slurm", ["Submission", "JobRuntime"]),
        client("Setup", ["APIClient", argumentParser]),
        client("Client", ["Slurm", "Setup", argumentParser], in: "Commands"),

        // Access to the core's internals for simulator, benchmarks and tests; never shipped.
        inspection("ProtocolInspection", ["Cron", "Gossip", "Lock"]),
        inspection("NodeInspection", ["Cluster", "ProtocolInspection"]),

        // The core's simulation driver: virtual network, disk and clock.
        .target(
            name: "SimulationHarness", dependencies: ["Cluster", "NodeInspection", "Mutations"],
            path: "Simulations/Harness", swiftSettings: settings),
        program("SimulateProgram", of: "Simulate"),
        .target(
            name: "Simulate",
            dependencies: [
                "Model", "Gossip", "CRDT", "Raft", "Lock", "Cluster", "SimulationHarness",
                argumentParser,
                .product(name: "Yams", package: "Yams"),
            ],
            path: "Simulations/Simulate", swiftSettings: settings),
        .executableTarget(
            name: "Benchmarks",
            dependencies: [
                "Cluster", "NodeInspection", "NodeIO", "Runner", "ControlAPI", "CShims",
                argumentParser,
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                nio("NIOCore"),
                .product(name: "NIOHPACK", package: "swift-nio-http2"),
                nio("NIOHTTP1"),
                .product(name: "NIOHTTP2", package: "swift-nio-http2"),
                nio("NIOPosix"),
                .product(name: "Subprocess", package: "swift-subprocess"),
                .product(name: "SystemPackage", package: "swift-system"),
            ],
            path: "Benchmarks", swiftSettings: settings, linkerSettings: selfContained),

        harness("TestSupport", []),
        tests("ModelTests", ["Model"]),
        // Lattice law checks, shared by the tests of all targets that define lattices.
        harness("LatticeLaws", ["CRDT"]),
        // All decoders, with input mutators and result checks: for tests and for Fuzzing/.
        .target(
            name: "Fuzzing",
            dependencies: [
                "Model", "Gossip", "Raft", "Lock", "Cluster", "FileTrees", "Runner", "ControlAPI",
                "Cron", "ProtocolInspection",
            ],
            path: "Tests/Harnesses/Fuzzing", swiftSettings: settings),
        tests("FuzzTests", ["Model", "Fuzzing"], exclude: ["Corpus"]),
        tests("CRDTTests", ["CRDT", "LatticeLaws"]),
        harness("GossipFixtures", ["Model", "Gossip"]),
        harness("GossipHarness", ["Model", "Gossip", "ProtocolInspection"]),
        tests("GossipTests", ["Model", "Gossip", "GossipFixtures", "GossipHarness"]),
        tests("RaftTests", ["Model", "Raft"], exclude: ["Transcripts"]),
        harness("LockHarness", ["Model", "Raft", "Lock", "ProtocolInspection"]),
        tests("LockTests", ["Model", "Raft", "Lock", "LockHarness"]),
        harness("ClusterHarness", ["Cluster", "NodeInspection"]),
        tests("MessagingTests", ["ClusterHarness"]),
        tests("TableTests", ["ClusterHarness", "LatticeLaws"]),
        tests("ContentTests", ["ClusterHarness"]),
        tests("ExecutionTests", ["ClusterHarness", "LatticeLaws"]),
        tests("SchedulingTests", ["ClusterHarness"]),
        tests("AdministrationTests", ["ClusterHarness"]),
        tests("ReportsTests", ["ClusterHarness"]),
        tests("ClusterTests", ["ClusterHarness"]),
        tests("OperatingSystemTests", ["OperatingSystem"]),
        harness("TreeFixtures", ["Model", "FileTrees"]),
        tests("FileTreesTests", ["Model", "FileTrees", "TreeFixtures"]),
        tests(
            "RunnerTests",
            ["CShims", "Model", "FileTrees", "Runner", "TreeFixtures", "ProtocolInspection"]),
        harness("StateLiterals", ["ControlAPI"]),
        tests("ControlAPITests", ["Model", "ControlAPI", "StateLiterals"]),
        tests(
            "DaemonTests",
            [
                "Model", "StateLiterals", "Gossip", "CRDT", "Raft", "Lock", "Cluster", "Daemon",
                "NodeIO", "Runner",
                "ControlAPI", "Secrets", "FileTrees", "Cron", "TreeFixtures", "ProtocolInspection",
                argumentParser,
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "GRDB", package: "GRDB.swift"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                nio("NIOCore"),
                nio("NIOEmbedded"),
                nio("NIOHTTP1"),
                nio("NIOPosix"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
            ]),
        harness(
            "ClientFixtures",
            [
                "APIClient", "StateLiterals", "TreeFixtures", nio("NIOCore"), nio("NIOHTTP1"),
                nio("NIOPosix"),
            ]),
        tests("WorkspaceTests", ["Workspace", "ClientFixtures", nio("NIOHTTP1")]),
        tests(
            "ClientTests",
            [
                "Client", "ClientFixtures", argumentParser,
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                nio("NIOCore"),
                nio("NIOEmbedded"),
                .product(name: "NIOHPACK", package: "swift-nio-http2"),
                nio("NIOHTTP1"),
                .product(name: "NIOHTTP2", package: "swift-nio-http2"),
                nio("NIOPosix"),
            ]),
        tests(
            "SimulationTests",
            [
                "Model", "Gossip", "CRDT", "Raft", "Lock", "Cluster", "SimulationHarness",
                "Simulate", "Cron",
                .product(name: "Subprocess", package: "swift-subprocess"),
                .product(name: "SystemPackage", package: "swift-system"),
            ]),
        tests("ArchitectureTests", []),
        tests(
            "EndToEndTests",
            [
                "Model", "StateLiterals", "Gossip", "GossipFixtures", "NodeIO", "ControlAPI",
                "Runner",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "GRDB", package: "GRDB.swift"),
                nio("NIOCore"),
                nio("NIOHTTP1"),
                nio("NIOPosix"),
                .product(name: "Subprocess", package: "swift-subprocess"),
                .product(name: "SystemPackage", package: "swift-system"),
            ]),
    ]
)

// Give each target all its transitive dependencies in this package, so that an incremental build
// recompiles it when any of them changes a type's layout.
for target in package.targets where target.type != .system {
    var seen: Set<String> = []
    var pending = target.dependencies
    while let dependency = pending.popLast() {
        guard case .byNameItem(let name, _) = dependency, seen.insert(name).inserted else {
            continue
        }
        pending += package.targets.first { $0.name == name }?.dependencies ?? []
    }
    let own = target.dependencies.filter { if case .byNameItem = $0 { false } else { true } }
    target.dependencies = seen.sorted().map { .byName(name: $0) } + own
}

// External packages stay listed, so every selection has the same checkouts and build flags.
let programs = package.products.compactMap { $0 as? Product.Executable }
var needed = Set(
    chosen?.flatMap { name in programs.first { $0.name == name }?.targets ?? [name] }
        ?? package.targets.map(\.name).filter { $0 != "Benchmarks" })
for target in package.targets.filter({ needed.contains($0.name) }) {
    for case .byNameItem(let name, _) in target.dependencies { needed.insert(name) }
}
package.targets.removeAll { !needed.contains($0.name) }
package.products = programs.filter { $0.targets.allSatisfy(needed.contains) }
