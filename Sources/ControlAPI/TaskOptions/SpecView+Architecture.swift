import Model

/// The options that decide the CPU architecture of a task's nodes.
extension SpecView {
    static let architectureOptions: [TaskOption] = [
        TaskOption(
            "arch", .init("arch", value: "name"), view: \.arch, spec: \.askedArchitecture,
            type: .choice(ArchitectureChoice.names),
            help: "CPU architecture of the task's nodes: x86_64 (or amd64), aarch64 (or arm64), or "
                + "any (default: that of its image or programs; for other tasks with files, "
                + "volumes or several nodes, usually that of your machine)."
        ).retriable,
        TaskOption(
            "local_arch", nil, view: \.localArch, spec: \.localArchitecture,
            type: .choice(Architecture.allCases.map { ("\($0)", $0) }),
            help: "The architecture of the submitter's machine (default: x86_64)."),
        TaskOption(
            "local_programs", nil, view: \.localPrograms, spec: \.programArchitecture,
            type: .choice(ArchitectureChoice.names),
            help:
                "The architecture of the ELF files among the uploads. Without arch, the task runs "
                + "only there, if the cluster has such a node. With any, the uploads do not keep it "
                + "from the only nodes that can run it."),
    ]
}
