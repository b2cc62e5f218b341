import Model

extension Quantities {
    /// The largest count of one resource for a task or a node.
    package static let resourceCountMax: UInt32 = 1_000_000_000

    /// Reserved resource names, and the option to use for each.
    fileprivate static let builtInResources = [
        "cpu": "--cpus", "cpus": "--cpus", "mem": "--memory", "memory": "--memory",
        "gpus": "gpu=COUNT",
    ]

    /// Reads `NAME=COUNT`, or Slurm's `NAME:COUNT`.
    package static func resource(
        _ text: String
    ) throws(InvalidInput) -> (name: String, count: UInt32) {
        guard let separator = text.lastIndex(where: { $0 == "=" || $0 == ":" }) else {
            throw InvalidInput("\(text) is not NAME=COUNT; use for example licence=1")
        }
        let name = String(text[..<separator])
        guard ResourceCounts.isName(name) else {
            throw InvalidInput(
                "\(text) has no valid resource name; use up to \(ResourceCounts.nameSizeBytesMax) "
                    + "lower-case letters, digits, '_', '.' or '-', starting with a letter")
        }
        if let option = builtInResources[name] {
            throw InvalidInput("\(name) is not a countable resource; use \(option)")
        }
        guard let count = UInt32(text[separator...].dropFirst()), count <= resourceCountMax else {
            throw InvalidInput(
                "\(text) has no valid count; use a whole number from 0 to \(resourceCountMax)")
        }
        return (name, count)
    }
}

extension OptionType<String, String> {
    fileprivate static let resource = text.accepting(
        pattern: "^[a-z][a-z0-9_.-]{0,\(ResourceCounts.nameSizeBytesMax - 1)}"
            + #"[=:](\+?0*([0-9]{1,9}|1000000000)|-0+)$"#,
        except: "^(\(Quantities.builtInResources.keys.sorted().joined(separator: "|")))[=:]")
}

extension OptionType<[String], ResourceCounts> {
    static let resourceCounts: Self = OptionType<[String], [String]>.list(of: .resource)
        .documenting("maxItems", ResourceCounts.countMax).accepting("uniqueItems", true)
        .converted(
            read: { (texts) throws(InvalidInput) in
                guard texts.count <= ResourceCounts.countMax else { throw .tooManyResources }
                var counts: [String: UInt32] = [:]
                for (name, count) in try texts.map(Quantities.resource)
                where counts.updateValue(count, forKey: name) != nil {
                    throw InvalidInput("\(name) is named more than once; give one count for it")
                }
                return ResourceCounts(counts)
            }, show: { $0.entries.map { "\($0.name)=\($0.count)" } })
}

extension OptionType<UInt32, UInt32> {
    /// A GPU count; the flag also takes Slurm's `gpu:2`, and rejects Docker's `all` with advice.
    static let gpuCount: Self = {
        let number = count(in: 0...Quantities.resourceCountMax)
        var type: Self = number.converted(read: { $0 }, show: { $0 == 0 ? nil : $0 })
        type.parse = { (values) throws(InvalidInput) in
            let text = values[0]
            for prefix in ["gpu:", "count="] where text.hasPrefix(prefix) {
                if let count = UInt32(text.dropFirst(prefix.count)) { return count }
            }
            guard text != "all" else {
                throw InvalidInput(
                    "all is not supported, since a task may run on any node; give a number, such "
                        + "as --gpus 1 ('client nodes' shows how many each node has)")
            }
            guard !text.contains(where: { $0 == ":" || $0 == "=" }) else {
                throw InvalidInput(
                    "\(text) is not supported, since the node chooses the GPUs; give a number, or "
                        + "a model and a number, such as a100:2")
            }
            if UInt32(text) == nil, text.first?.isNumber == true || text.first == ".",
                !text.allSatisfy(\.isNumber)
            {
                throw InvalidInput(
                    "\(text) is not a valid count; for a part of a GPU, give its size instead, as in "
                        + "--gpu-memory 10G")
            }
            return try number.parse(values)
        }
        return type
    }()
}

extension OptionType<UInt64, UInt32> {
    /// A part of a GPU: a size, rounded up to MiB.
    static let gpuPart: Self = {
        let (least, most) = (
            Resources.gpuParts.lowerBound, UInt64(Resources.gpuParts.upperBound) << 20
        )
        var type: Self = OptionType<UInt64, UInt64>.size(in: UInt64(least) << 20...most).converted(
            read: { UInt32(($0 + (1 << 20 - 1)) >> 20) }, show: { $0 == 0 ? nil : UInt64($0) << 20 }
        )
        type.parse = { [parse = type.parse] (values) throws(InvalidInput) in
            if let number = Double(values[0]), number > 0, number < Double(UInt64(least) << 20) {
                let example = number < 1 ? "10G" : values[0] + (number < Double(least) ? "G" : "M")
                throw InvalidInput("\(values[0]) has no unit; give a size such as \(example)")
            }
            return try parse(values)
        }
        return type
    }()
}

extension TaskSpec {
    /// The value of the `gpus` option.
    var gpuCount: UInt32 {
        get { resources.counts[ResourceCounts.gpu] }
        set { resources.counts[ResourceCounts.gpu] = newValue }
    }

    /// The named resources other than GPUs; the setter also accepts a GPU count.
    var otherCounts: ResourceCounts {
        get { resources.counts.left(after: ResourceCounts([ResourceCounts.gpu: .max])) }
        set {
            let gpus = gpuCount
            resources.counts = newValue
            if gpuCount == 0 { gpuCount = gpus }
        }
    }
}

extension SpecView {
    /// Checks that `gpus`, `gpu_memory` and `resources` agree, and stay within a spec's limits.
    func checkCounts(in spec: TaskSpec) throws(InvalidInput) {
        let listed = try (resources ?? []).map(Quantities.resource)
        if let gpus, let other = listed.first(where: { $0.name == ResourceCounts.gpu }),
            other.count != gpus
        {
            throw InvalidInput(
                field: "gpus",
                "\(gpus) contradicts the resource gpu=\(other.count); omit one of them")
        }
        if spec.resources.gpuMebibytes > 0, spec.gpuCount > 0 {
            throw InvalidInput(
                field: "gpu_memory",
                "a task gets either a part of one GPU or whole ones, so omit --gpus; to choose a "
                    + "model, use for example --constraint gpu=a100")
        }
        if spec.resources.gpuMebibytes > 0, spec.ranks != nil || nodes != nil {
            throw InvalidInput(
                field: "gpu_memory",
                "a task with --nodes needs whole GPUs; give --gpus instead, or --gpus 0 for none")
        }
        guard spec.resources.counts.entries.count <= ResourceCounts.countMax else {
            throw InvalidInput(field: "resources", InvalidInput.tooManyResources.cause)
        }
    }
}

extension InvalidInput {
    fileprivate static let tooManyResources = InvalidInput(
        "too many resources; the limit is \(ResourceCounts.countMax), including gpu")
}
