import ArgumentParser
import ControlAPI
import Submission

/// The flags that say what a task reserves, and where and when it starts.
struct PlacementArguments: ParsableArguments {
    @Option(for: \.cpus) var cpus: String?
    @Option(for: \.memory) var memory: String?
    @Option(for: \.pids) var pids: String?
    @Option(for: \.gpus) var gpus: String?
    @Option(for: \.gpuMemory) var gpuMemory: String?
    @Option(for: \.resources) var resources: [String]
    @Option(for: \.constraints) var constraints: [String]
    @Option(for: \.arch) var arch: String?
    @Option(for: \.nodes) var nodes: String?
    @Flag(for: \.launcher) var launcher: Bool
    @Option(for: \.priority, parsing: .unconditional) var priority: String?
    @Flag(for: \.preemptible) var preemptible: Bool
    @Option(for: \.notBefore) var notBefore: String?
    @Flag(for: \.first) var first: Bool
    @Flag(for: \.hold) var hold: Bool

    func read(into spec: inout SpecView) throws {
        try spec.set(\.cpus, from: cpus)
        try spec.set(\.memory, from: memory)
        try spec.set(\.pids, from: pids)
        try spec.set(\.resources, from: resources)
        try spec.set(\.constraints, from: constraints)
        // Set GPUs after the constraints, since a GPU model appends a constraint.
        try spec.set(\.gpus, from: gpus)
        try spec.set(\.gpuMemory, from: gpuMemory)
        try spec.set(\.arch, from: arch)
        try spec.set(\.nodes, from: nodes)
        try spec.set(\.launcher, from: launcher)
        try spec.set(\.priority, from: priority)
        try spec.set(\.preemptible, from: preemptible)
        try spec.set(\.notBefore, from: try StartTime.resolve(notBefore))
        try spec.set(\.first, from: first)
        try spec.set(\.hold, from: hold)
    }
}
