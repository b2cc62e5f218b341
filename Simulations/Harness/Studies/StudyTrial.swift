import Cluster
import Model

/// One run that a study plans.
package struct StudyTrial: Sendable {
    /// The index of the trial's combination of swept values.
    package var cell: Int
    /// The parameters of the trial's run.
    package var study: FairnessStudy
    /// A digest of the recorded workload that the trial replays, if it replays one.
    package var trace: UInt64

    /// The key that identifies this run's stored result.
    ///
    /// - Parameter behaviour: A digest of the simulator's behaviour; the key changes with it.
    /// - Returns: 32 hexadecimal digits.
    package func key(behaviour: UInt64) -> String {
        var study = study
        // Reference schedulers ignore the fidelity, so it must not affect their key.
        if case .reference = study.policy.kind { study.fidelity = .whole }
        let text = FairnessStudy.parameters.map { "\($0.name)=\($0.text(study))" }
        let bytes = Array(text.joined(separator: "\n").utf8)
        let first = Digest.of(bytes, basis: Digest.mix(behaviour, trace))
        return StudyTrial.hexadecimal(first)
            + StudyTrial.hexadecimal(Digest.of(bytes, basis: first))
    }

    /// Formats a number as sixteen hexadecimal digits.
    package static func hexadecimal(_ word: UInt64) -> String {
        let text = String(word, radix: 16)
        return String(repeating: "0", count: 16 - text.count) + text
    }
}

extension StudyTrial {
    /// Runs the trial.
    ///
    /// - Parameters:
    ///   - behaviour: See `key`.
    ///   - withSpans: Whether to keep spans for a timeline.
    /// - Returns: The run's record, or the invariant that it violated.
    package func run(behaviour: UInt64, withSpans: Bool) -> Result<StudyRecord, Violation> {
        let result = World.study(study)
        if let violation = result.violation { return .failure(violation) }
        return .success(
            StudyRecord(
                key: key(behaviour: behaviour), seed: study.seed, result: result,
                withSpans: withSpans))
    }

    /// A digest of the results of a few small runs, used to detect stale stored results.
    ///
    /// It changes when an edit to the core, the harness or a measure affects those runs.
    package static var behaviour: UInt64 {
        let report = World.run(Scenario(seed: 1, nodeCount: 3, taskCount: 20))
        var words = ["\(SoftwareVersion.text)", "\(report.traceHash)"]
        for policy in ["proportional", "central"] {
            var study = FairnessStudy(seed: 1, nodeCount: 3, taskCount: 40, load: 0.7)
            do throws(StudyError) { try study.set("policy", to: policy) } catch {
                preconditionFailure("\(policy) is always there: \(error)")
            }
            words += StudyTrial.words(World.study(study))
        }
        return Digest.of(Array(words.joined(separator: "\n").utf8))
    }

    /// A tiny study that exercises the same code as this trial.
    ///
    /// It keeps the trial's scheduler, fidelity, distributions of arrivals and run times, users and
    /// kinds of incidents. It has enough nodes that table updates are relayed over several hops.
    package var probe: FairnessStudy {
        var probe = FairnessStudy(seed: 1, nodeCount: 12, taskCount: 60, load: 0.7)
        probe.policy = study.policy
        if case .policy = study.policy.kind { probe.fidelity = study.fidelity }
        probe.arrivals = study.arrivals
        probe.service = study.service
        (probe.dataSetCount, probe.dataSetSize) = (min(study.dataSetCount, 6), study.dataSetSize)
        if study.users.count > 1 {
            // Overload the cluster, since the order in which users are served matters only when
            // tasks queue.
            probe.users = study.users.map { user in
                var user = user
                (user.cpus, user.memory, user.meanService) = (0, ByteCount(0), .zero)
                user.nodeCount = min(user.nodeCount, 3)
                return user
            }
            (probe.coresPerNode, probe.load) = (1, 2)
        }
        if study.wideJobs == .ranks || study.users[0].nodeCount > 1 {
            (probe.users[0].nodeCount, probe.users[0].isPreemptible) = (3, false)
        }
        if study.probeScale > 1 || study.timeoutFactor > 0
            || study.users.contains(where: \.isPreemptible), study.incidents.isEmpty
        {
            // Use long tasks of several sizes, since only those make nodes keep room or preempt
            // tasks.
            (probe.coresPerNode, probe.cpus, probe.load) = (2, [1, 1, 2], 2)
            (probe.meanService, probe.probeScale) = (.seconds(600), FairnessStudy.probeScaleMax)
            probe.timeoutFactor = probe.fidelity == .whole ? 3 : 0
        }
        probe.incidents = study.incidents
        for number in probe.incidents.indices {
            // Start the incident while tasks still run.
            probe.incidents[number].start = .seconds(3)
            probe.incidents[number].length = min(probe.incidents[number].length, .seconds(5))
        }
        return probe
    }

    /// A key made of `probe`'s parameters, so that a study shared by several trials runs only once.
    package var probeName: String {
        let probe = probe
        return FairnessStudy.parameters.map { $0.text(probe) }.joined(separator: "\n")
    }

    /// A digest of the `probe` study's result, which changes when the scheduler or a measure does.
    package var probeDigest: UInt64 {
        Digest.of(Array(StudyTrial.words(World.study(probe)).joined(separator: "\n").utf8))
    }

    private static func words(_ result: FairnessResult) -> [String] {
        result.measures.sorted { $0.key < $1.key }.map { "\($0.key.name)=\($0.value)" }
            + [result.violation?.description ?? ""]
    }
}
