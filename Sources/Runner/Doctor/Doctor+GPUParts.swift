import CShims
import Model

/// Tries whether two tasks can share a GPU.
extension Doctor {
    /// What the trial has found, as its last words.
    private enum PartsVerdict: CaseIterable {
        case measured, unmeasured, withoutCUDA

        var text: String {
            switch self {
            case .measured: "two tasks used CUDA on it at once, and the memory of each was measured"
            case .unmeasured:
                "two tasks used CUDA on it at once, but nvidia-smi does not tell the memory of each, "
                    + "so a task that exceeds its --gpu-memory is not noticed"
            case .withoutCUDA:
                "two tasks saw it at once; CUDA was not tried, which needs python3 and libcuda.so.1"
            }
        }
    }

    private static let partsEnd = "result: "
    /// Takes 64 MiB through the driver's library, prints the result, and keeps the memory.
    private static let partsScript = """
        nvidia-smi -L >/dev/null || { echo '\(partsEnd)nvidia-smi fails in a task'; exit; }
        command -v python3 >/dev/null || { echo '\(partsEnd)none'; exec sleep 90; }
        exec python3 -uc '
        import ctypes, time
        try:
            cuda = ctypes.CDLL("libcuda.so.1")
        except OSError:
            print("\(partsEnd)none")
        else:
            context, memory = ctypes.c_void_p(), ctypes.c_uint64()
            code = (cuda.cuInit(0) or cuda.cuCtxCreate_v2(ctypes.byref(context), 0, 0)
                or cuda.cuMemAlloc_v2(ctypes.byref(memory), ctypes.c_size_t(64 << 20)))
            print("\(partsEnd)" + ("CUDA gave the error %d" % code if code else "cuda"))
        time.sleep(90)'
        """

    /// Tries two parts on the first free GPU that takes any.
    ///
    /// `arguments` returns the command line that makes this executable call `runParts`.
    package static func tryParts(
        _ census: GPUCensus, offering inventory: DeviceInventory, for directory: String,
        runtime: String?, arguments: (_ folder: String, _ device: String) -> [String]
    ) -> [Finding] {
        let subject = "GPU parts"
        let readings = census.readings(of: inventory, tasks: [:])
        let shared = readings.filter { $0.sharedMebibytes != nil }
        guard let card = shared.first(where: { $0.outsiders.isEmpty })?.device else {
            let message =
                shared.isEmpty
                ? "no GPU takes tasks with --gpu-memory: exclusive mode, or unknown memory"
                : "every GPU is in use, so not tried"
            return readings.isEmpty ? [] : [Finding(subject: subject, level: .ok, message: message)]
        }
        let found = trial(of: subject, expecting: "", directory, runtime) {
            arguments($0, card.name)
        }
        let output = found.message
        let verdict = PartsVerdict.allCases.first { output.hasSuffix($0.text) }
        let text = verdict?.text ?? "two tasks with --gpu-memory could not share it: \(output)"
        return [
            Finding(
                subject: subject, level: verdict == nil || verdict == .unmeasured ? .warning : .ok,
                message: "GPU \(card.shortName): \(text)")
        ]
    }

    /// Runs two containers at once on one GPU, with the empty `folder` as data directory.
    ///
    /// `census` asks the driver again.
    ///
    /// - Returns: What was found.
    /// - Throws: `RunnerError` that says why the two could not share the GPU.
    package static func runParts(
        in folder: String, runtime: String?, on name: String, among inventory: DeviceInventory,
        census: () -> GPUCensus
    ) async throws -> String {
        var configuration = try RunnerConfiguration(
            dataDirectory: folder, nodeName: "doctor", runtime: runtime, volumesAllowed: [])
        configuration.devices = inventory
        let runner = try ContainerRunner(configuration: configuration)
        defer {
            runner.shutdown()
            runner.purge()
        }
        let ids = try await startParts(on: inventory.devices.filter { $0.name == name }, runner)
        var results: Set<String> = []
        for id in ids { results.insert(try await result(of: id, runner)) }
        if let failure = results.subtracting(["none", "cuda"]).min() { throw RunnerError(failure) }
        guard results == ["cuda"] else { return PartsVerdict.withoutCUDA.text }
        let measured = census().readings(of: inventory, tasks: runner.deviceUsers)
            .first { $0.device.name == name }?.taskMebibytes
        return (measured?.count == ids.count ? PartsVerdict.measured : .unmeasured).text
    }

    private static func startParts(on devices: [Device], _ runner: ContainerRunner) async throws
        -> [ContainerID]
    {
        var spec = TaskSpec(command: ["sh", "-c", partsScript])
        (spec.unnamedLimits, spec.resources.gpuMebibytes) = (.all, 1_024)
        var generator = SystemRandomNumberGenerator()
        let ids = (0..<2).map { _ in
            ContainerID(
                task: TaskID(at: WallTime(milliseconds: 0), using: &generator), token: .zero)
        }
        // The guard ends the containers if they hang.
        runner.arm(until: Instant(nanoseconds: magpie_boottime()) + trialTimeMax)
        for id in ids { runner.perform(id, .create(spec, devices: devices)) }
        var awaited = Set(ids)
        for await (id, event) in runner.events {
            switch event {
            case .created: runner.perform(id, .start)
            case .started, .exited: awaited.remove(id)
            case .noted, .used, .exitedBeforeStop, .stopped, .killed, .pause: break
            case .failed(let failure): throw RunnerError(failure.message)
            case .vanished(let reason), .declined(let reason): throw RunnerError(reason)
            }
            if awaited.isEmpty { return ids }
        }
        throw RunnerError("the test containers did not run")
    }

    private static func result(of id: ContainerID, _ runner: ContainerRunner) async throws -> String
    {
        let end = ContinuousClock.now + trialTimeMax / 2
        while true {
            let log = await runner.readLog(id, from: .at(.beginning), waitAtMost: .seconds(1))
            let output = String(decoding: (log?.entries ?? []).flatMap(\.bytes), as: UTF8.self)
            if output.last == "\n", let found = output.firstRange(of: partsEnd) {
                return String(output[found.upperBound...].prefix { $0 != "\n" })
            }
            guard .now < end else {
                throw RunnerError("a test container gave no result: \(output)")
            }
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}
