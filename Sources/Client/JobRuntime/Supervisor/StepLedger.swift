import Model

/// The resources that a step requests from its job.
package struct StepDemand: Equatable, Sendable {
    /// The indices of the nodes that the step may use.
    var allowed: [Int]
    /// The CPUs needed on each of the step's nodes, largest first.
    var cpus: [Int]
    var gpus: [Int]
    /// Whether the step shares its resources with other steps.
    var overlaps: Bool
    /// The memory that the step needs on each node, in MiB.
    var mebibytes: Int
}

/// The nodes and GPUs granted to a step.
package struct StepGrant: Equatable, Sendable {
    let number: Int
    var nodes: [Int] = []
    /// For each granted node, which of the job's GPUs the step gets, by index.
    var gpus: [[Int]] = []
}

/// Shares a job's CPUs, GPUs and memory out among its steps.
struct StepLedger {
    private var freeCPUs: [Int]
    private var freeGPUs: [[Int]]
    private var freeMebibytes: [Int]
    /// How many steps run on each node.
    private var runningCounts: [Int]
    private var stepCount = 0

    /// Creates a ledger for a job with `cpus`, `gpus` and `mebibytes` on each node.
    init(nodeCount: Int, cpus: Int, gpus: Int, mebibytes: Int = 0) {
        freeMebibytes = Array(repeating: mebibytes, count: nodeCount)
        freeCPUs = Array(repeating: cpus, count: nodeCount)
        runningCounts = Array(repeating: 0, count: nodeCount)
        freeGPUs = Array(repeating: Array(0..<gpus), count: nodeCount)
    }

    /// Reserves a step's resources, on idle nodes if possible; `nil` if the step must wait.
    mutating func take(_ demand: StepDemand) -> StepGrant? {
        let idle = demand.allowed.filter { runningCounts[$0] == 0 }
        guard let grant = fit(demand, on: idle) ?? fit(demand, on: demand.allowed) else {
            return nil
        }
        for node in grant.nodes { runningCounts[node] += 1 }
        stepCount += 1
        for (place, node) in grant.nodes.enumerated() where !demand.overlaps {
            freeMebibytes[node] -= demand.mebibytes
            freeCPUs[node] -= demand.cpus[place]
            freeGPUs[node].removeFirst(demand.gpus[place])
        }
        return grant
    }

    mutating func giveBack(_ grant: StepGrant, of demand: StepDemand) {
        for node in grant.nodes { runningCounts[node] -= 1 }
        for (place, node) in grant.nodes.enumerated() where !demand.overlaps {
            freeMebibytes[node] += demand.mebibytes
            freeCPUs[node] += demand.cpus[place]
            freeGPUs[node] = (freeGPUs[node] + grant.gpus[place]).sorted()
        }
    }

    private func fit(_ demand: StepDemand, on nodes: [Int]) -> StepGrant? {
        var grant = StepGrant(number: stepCount)
        for node in nodes where grant.nodes.count < demand.cpus.count {
            let (cpus, gpus) = (demand.cpus[grant.nodes.count], demand.gpus[grant.nodes.count])
            guard
                demand.overlaps
                    || freeCPUs[node] >= cpus && freeGPUs[node].count >= gpus
                        && freeMebibytes[node] >= demand.mebibytes
            else {
                continue
            }
            grant.nodes.append(node)
            grant.gpus.append(
                demand.overlaps ? Array(0..<gpus) : Array(freeGPUs[node].prefix(gpus)))
        }
        return grant.nodes.count == demand.cpus.count ? grant : nil
    }
}

extension StepDemand {
    init(_ reader: inout ByteReader) throws {
        try self.init(
            allowed: reader.numbers(), cpus: reader.numbers(), gpus: reader.numbers(),
            overlaps: reader.bool(), mebibytes: reader.number())
    }

    func write(to writer: inout ByteWriter) {
        for list in [allowed, cpus, gpus] { writer.numbers(list) }
        writer.bool(overlaps)
        writer.number(mebibytes)
    }
}

extension StepGrant {
    init(_ reader: inout ByteReader) throws {
        (number, nodes) = try (reader.number(), reader.numbers())
        gpus = try nodes.map { _ in try reader.numbers() }
    }

    func write(to writer: inout ByteWriter) {
        writer.number(number)
        for list in [nodes] + gpus { writer.numbers(list) }
    }
}
