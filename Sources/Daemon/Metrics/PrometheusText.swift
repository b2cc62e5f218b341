import NodeIO

/// The text format in which Prometheus reads metrics; samples of one family stay together.
///
/// Source: Prometheus, "Exposition formats", text format 0.0.4.
struct PrometheusText {
    typealias Labels = [(String, String)]

    private var order: [String] = []
    private var families: [String: [String]] = [:]

    mutating func counter(_ name: String, _ help: String, _ labels: Labels = [], _ value: UInt64) {
        declare(name, "counter", help)
        sample(of: name, labels, Double(value))
    }

    mutating func gauge(_ name: String, _ help: String, _ labels: Labels = [], _ value: Double) {
        declare(name, "gauge", help)
        sample(of: name, labels, value)
    }

    mutating func gauge(
        _ name: String, _ help: String, _ labels: Labels = [], count: some BinaryInteger
    ) {
        gauge(name, help, labels, Double(count))
    }

    mutating func gauge(_ name: String, _ help: String, _ labels: Labels = [], isOn: Bool) {
        gauge(name, help, labels, isOn ? 1 : 0)
    }

    mutating func histogram(_ name: String, _ help: String, _ histogram: DurationHistogram) {
        declare(name, "histogram", help)
        var total: UInt64 = 0
        for (bound, count) in zip(histogram.bounds.map(Self.number) + ["+Inf"], histogram.counts) {
            total += count
            sample(of: name, suffix: "_bucket", [("le", bound)], Double(total))
        }
        sample(of: name, suffix: "_sum", [], histogram.sum)
        sample(of: name, suffix: "_count", [], Double(total))
    }

    var text: String {
        order.flatMap { families[$0] ?? [] }.map { $0 + "\n" }.joined()
    }

    private mutating func declare(_ name: String, _ type: String, _ help: String) {
        guard families[name] == nil else { return }
        order.append(name)
        families[name] = ["# HELP \(name) \(help)", "# TYPE \(name) \(type)"]
    }

    private mutating func sample(
        of name: String, suffix: String = "", _ labels: Labels, _ value: Double
    ) {
        let pairs = labels.map { "\($0)=\"\(Self.escaped($1))\"" }
        let label = pairs.isEmpty ? "" : "{\(pairs.joined(separator: ","))}"
        families[name]?.append("\(name)\(suffix)\(label) \(Self.number(value))")
    }

    private static func number(_ value: Double) -> String {
        value == value.rounded() && abs(value) < 1e15 ? "\(Int64(value))" : "\(value)"
    }

    /// Escapes by scalar: matching by `Character` would miss a quote with a combining mark.
    private static func escaped(_ text: String) -> String {
        text.unicodeScalars.map {
            $0 == "\n" ? "\\n" : $0 == "\\" || $0 == "\"" ? "\\\($0)" : "\($0)"
        }
        .joined()
    }
}
