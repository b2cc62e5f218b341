import Model

/// A fault that affects some machines during a study.
package struct StudyIncident: Hashable, Sendable, StudyValue {
    /// The kinds of fault that a study can inject.
    package enum Kind: Hashable, Sendable {
        /// The machines stop, which kills their tasks; they come back with their disks intact.
        case loss
        /// The machines run at this share of their speed.
        case slow(Double)
        /// The machines can reach only each other.
        case partition
    }

    /// The kind of fault.
    package var kind: Kind
    /// The start time, counted from the beginning of submissions.
    package var start: Duration
    /// The fraction of machines affected, chosen at random; at least one machine.
    package var share: Double
    /// How long the fault lasts; zero means for ever.
    package var length: Duration

    /// Parses `loss(at=60s, share=0.1, for=0s)`, `slow(…, speed=0.5)` or `partition(…)`.
    package init(text: String) throws(StudyError) {
        var call = try CallText(text)
        let longest = Duration.seconds(864_000)
        switch call.name {
        case "loss": kind = .loss
        case "slow": kind = .slow(try call.take("speed", 0.5, in: 0.01...100))
        case "partition": kind = .partition
        default:
            throw StudyError(
                "unknown incident '\(call.name)'; use one of loss, slow, partition")
        }
        start = try call.take("at", .seconds(60), in: .zero...longest)
        share = try call.take("share", 0.1, in: 0.0...1)
        length = try call.take("for", .zero, in: .zero...longest)
        try call.finish()
    }

    /// The text form, omitting arguments at their defaults.
    package var text: String {
        var arguments = [
            ("at", start.text, "1min"), ("share", share.text, "0.1"), ("for", length.text, "0s"),
        ]
        switch kind {
        case .loss: return CallText.text("loss", arguments)
        case .slow(let speed):
            arguments.append(("speed", speed.text, "0.5"))
            return CallText.text("slow", arguments)
        case .partition: return CallText.text("partition", arguments)
        }
    }

    /// When the fault ends, in nanoseconds since submissions began; `nil` if it never does.
    var end: Int64? { length > .zero ? (start + length).nanoseconds : nil }
}

extension FairnessStudy {
    /// The machines that each incident affects, drawn from the seed.
    var incidentNodes: [[Int]] {
        var random = SeededGenerator(seed: seed ^ 0x9E37_79B9_7F4A_7C15)
        return incidents.map { incident in
            let count = max(1, Int((incident.share * Double(nodeCount)).rounded()))
            let order = (0..<nodeCount).shuffled(using: &random)
            return order.prefix(min(count, nodeCount)).sorted()
        }
    }
}
