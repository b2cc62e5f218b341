package import Model

extension SpecView {
    /// Shows what was asked for, with what every task gets where nothing was said.
    ///
    /// `spec()` makes the same of it again, but for the digest that the name of its image had.
    package init(_ spec: TaskSpec) {
        func some<Value>(_ list: [Value]) -> [Value]? { list.isEmpty ? nil : list }
        self.init(command: spec.command)
        (name, labels, environment) = (spec.name, some(spec.labels), some(spec.environment))
        workdir = spec.workingDirectory
        switch spec.rootfs {
        case .host: break
        case .directory(let path): rootfs = path
        case .image(let name, _): image = "\(name)"
        }
        cpus = Double(spec.resources.cpuMillis) / 1_000
        memory = spec.resources.memoryBytes
        pids = spec.pidsLimit
        unnamedLimits = spec.unnamedLimits.fields
        volumes = some(
            spec.volumes.map { "\($0.source):\($0.target)\($0.isReadOnly ? ":ro" : "")" })
        restart = Quantities.text(spec.restart)
        maxAttempts = spec.attemptsMax
        onPartition = spec.onPartition == .wait ? "wait" : "rerun"
        retainSeconds = spec.retention?.seconds
        timeoutSeconds = spec.timeout?.seconds
        graceSeconds = spec.grace.seconds
        constraints = some(spec.constraints)
        show(spec.options)
    }

    private mutating func show(_ options: ContainerOptions) {
        func some<Value>(_ list: [Value]) -> [Value]? { list.isEmpty ? nil : list }
        func limit(_ value: UInt64) -> String { value == .max ? "unlimited" : "\(value)" }
        (user, hostname, entrypoint) = (options.user, options.hostname, options.entrypoint)
        stopSignal = options.stopSignal.map { "\($0)" }
        network = options.network == .host ? "host" : "none"
        tmpfs = some(
            options.tmpfs.map { "\($0.target)\($0.sizeBytes.map { ":size=\($0)" } ?? "")" })
        capDrop = some(options.capabilitiesDropped)
        capAdd = some(options.capabilitiesAdded)
        ulimits = some(
            options.ulimits.map { "\($0.kind.name)=\(limit($0.soft)):\(limit($0.hard))" })
        (shmSize, disk) = (options.shmSizeBytes, options.diskBytes)
        // What is not so is left out.
        readOnly = options.isRootReadOnly ? true : nil
        bestEffort = options.isBestEffort ? true : nil
        stdin = options.hasInput ? true : nil
        userns = options.hasUserNamespace ? true : nil
        terminal = options.terminal.map { TerminalView(rows: $0.rows, columns: $0.columns) }
    }
}
