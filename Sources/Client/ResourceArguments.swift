import ArgumentParser
import ControlAPI

/// The options of `client run` that reserve and limit CPU, memory and processes.
struct ResourceArguments: ParsableArguments {
    @Option(
        help: "Reserve and limit CPU cores, such as 2, 0.5 or 500m (default: no limit of its own).")
    var cpus: String?
    @Option(
        help: """
            Reserve and limit memory, such as 512M (default: share the node's unreserved memory).
            """)
    var memory: String?
    @Option(help: "Limit processes and threads (default: 4096).")
    var pids: UInt32?

    func read(into spec: inout SpecView) throws {
        spec.cpus = try RunCommand.reading("--cpus", cpus, Quantities.cpus)
        spec.memory = try RunCommand.reading("--memory", memory, Quantities.bytes)
        spec.pids = pids
    }
}
