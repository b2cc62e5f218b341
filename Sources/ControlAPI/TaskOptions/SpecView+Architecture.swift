import Model

/// The options that decide the CPU architecture of a task's nodes.
extension SpecView {
    static let architectureOptions: [TaskOption] = [
        TaskOption(
            "arch", .init("arch", value: "name"), view: \.arch, spec: \.askedArchitecture,
            type: .choice(ArchitectureChoice.names),
            help: "CPU architecture of the task's nodes: x86_64 (or amd64), aarch64 (or arm64), or "
                + "any (default: that of its image or programs; for other tasks with files, "
                + "volumes or several nodes, that of your machine if such a node can run them)."
        ).retriable,
        TaskOption(
            "local_arch", nil, view: \.localArch, spec: \.localArchitecture, type: architecture,
            help: "The architecture of the submitter's machine (default: x86_64). With it, a task "
                + "whose inputs have no programs may go to the other, if only that can run it."),
        TaskOption(
            "local_programs", nil, view: \.localPrograms, spec: \.programArchitecture,
            type: architecture,
            help: "The architecture of the ELF files among the inputs. Without arch, the task runs "
                + "only there, if the cluster has such a node."),
    ]

    private static let architecture = OptionType<String, Architecture>.choice(
        Architecture.allCases.map { ("\($0)", $0) })
}
