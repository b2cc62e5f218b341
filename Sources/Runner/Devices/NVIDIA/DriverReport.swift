/// The parsed output of `nvidia-smi -q -x`, the only query with both GPU UUIDs and minor numbers.
///
/// `Docs/Internals/NVIDIA.md` gives the source of each assumption.
package struct DriverReport: Equatable, Sendable {
    /// One GPU; a value that the driver does not report is `nil`.
    struct Card: Equatable, Sendable {
        let uuid: String
        /// The card's minor number: the N in `/dev/nvidiaN`.
        let minor: UInt64
        /// The card's short model name, such as `A100` or `RTX 4090`.
        let model: String
        let memoryBytes, usedBytes, percent: UInt64?
        /// The part of `memoryBytes` that the driver keeps for itself; older ones count it as used.
        let reservedBytes: UInt64?
        /// Whether MIG partitions the card.
        let isSliced: Bool
        /// Whether the card's compute mode admits one process at most.
        let isExclusive: Bool
        /// Whether the card's memory is also the machine's, as on DGX Spark, GH200 and Jetson.
        let sharesMemory: Bool
        /// Whether this is a Jetson's GPU with the `nvgpu` driver, whose device nodes differ.
        let isTegra: Bool
        let needsReset: Bool
        /// The card's compute processes, without graphics-only ones.
        let processes: [Process]
    }

    struct Process: Equatable, Sendable {
        let id: Int32
        let name: String
        let usedBytes: UInt64?
    }

    var cards: [Card] = []
    /// The PCI addresses of the cards that the driver has lost.
    var lost: [String] = []
    /// Why the query failed, if it did.
    var failure: String?
    /// Whether the failure is a version mismatch between the libraries and the kernel module.
    var isMismatch = false

    /// The exit code of `nvidia-smi` for "No devices were found".
    private static let notFoundCode: Int32 = 6

    init(failure: String) { self.failure = failure }

    /// Parses one `nvidia-smi` run; lost cards are detected whatever the exit code.
    init(_ output: String, code: Int32) {
        let lines = output.utf8.split(separator: UInt8(ascii: "\n")).map {
            String(decoding: $0.drop { $0 <= UInt8(ascii: " ") }, as: UTF8.self)
        }
        lost = lines.filter { $0.hasPrefix("Unable to determine the device handle") }.map { line in
            line.split { !$0.isHexDigit && $0 != ":" && $0 != "." }.first { $0.count > 10 }.map {
                String($0.dropLast())
            } ?? "unknown"
        }
        var (path, card, process, processes) = (
            [Substring](), [String: String](), [String: String](), [Process]()
        )
        for piece in lines.joined().split(separator: "<")
        where piece.first != "?" && piece.first != "!" {
            guard let end = piece.firstIndex(of: ">"), piece[..<end].last != "/" else { continue }
            let (tag, text) = (
                piece[..<end].prefix { $0 != " " }, String(piece[end...].dropFirst())
            )
            if tag.first == "/" { _ = path.popLast() } else { path.append(tag) }
            switch tag {
            case "gpu" where path.count == 2: (card, processes) = ([:], [])
            case "/gpu" where path.count == 1:
                if let found = Card(card, processes) { cards.append(found) }
            case "/process_info": if let found = Process(process) { processes.append(found) }
            case _ where tag.first == "/": break
            case _ where path.contains("process_info"): process[String(tag)] = Self.unescaped(text)
            default: card[path.dropFirst(2).joined(separator: "/")] = text
            }
        }
        guard cards.isEmpty, code != Self.notFoundCode else { return }
        isMismatch = lines.contains { $0.contains("Driver/library version mismatch") }
        failure =
            lines.first.flatMap { $0.hasPrefix("<") ? nil : $0 }
            ?? "nvidia-smi names no device node (exit code \(code))"
    }

    private static func unescaped(_ text: String) -> String {
        [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&amp;", "&")]
            .reduce(text) { $0.replacing($1.0, with: $1.1) }
    }

    /// The UUIDs of the cards in the output of `nvidia-smi -L`.
    static func uuids(inListing output: String) -> [String] {
        let words = output.split { $0.isWhitespace || $0 == ")" }
        return zip(words, words.dropFirst()).filter { $0 == "(UUID:" && !$1.hasPrefix("MIG-") }.map
        { String($1) }
    }

    /// A product's name without brand, form factor and memory size.
    static func model(of product: String) -> String {
        let words = product.split { $0 == " " || $0 == "-" }.filter { word in
            !["NVIDIA", "Tesla", "GeForce", "Quadro", "Generation", "GPU", "Edition", "(nvgpu)"]
                .contains(word)
                && !["SXM", "PCI", "HBM", "NVL", "DGXS"].contains(where: word.hasPrefix)
                && !word.hasSuffix("GB")
        }
        // Name an "RTX A6000" just "A6000".
        return words.dropFirst(
            words.first == "RTX" && words.dropFirst().first?.first == "A" ? 1 : 0
        ).joined(separator: " ")
    }
}

extension DriverReport.Card {
    fileprivate init?(_ fields: [String: String], _ processes: [DriverReport.Process]) {
        let isTegra = fields["product_name"]?.contains("(nvgpu)") == true
        guard let uuid = fields["uuid"],
            let minor = figure(fields["minor_number"]) ?? (isTegra ? 0 : nil)
        else {
            return nil
        }
        self.init(
            uuid: uuid, minor: minor, model: DriverReport.model(of: fields["product_name"] ?? ""),
            memoryBytes: figure(fields["fb_memory_usage/total"]),
            usedBytes: figure(fields["fb_memory_usage/used"]),
            percent: figure(fields["utilization/gpu_util"]),
            reservedBytes: figure(fields["fb_memory_usage/reserved"]),
            isSliced: fields["mig_mode/current_mig"] == "Enabled",
            isExclusive: ["Exclusive", "Prohibited"].contains {
                fields["compute_mode"]?.hasPrefix($0) == true
            },
            sharesMemory: isTegra || fields["addressing_mode"] == "ATS", isTegra: isTegra,
            needsReset: fields.values.contains {
                $0.contains("GPU requires reset") || $0.contains("GPU is lost")
            }
                || ["Reset", "Reboot", "Drain P2P", "Drain and Reset"].contains(
                    fields["gpu_recovery_action"]),
            processes: processes)
    }
}

extension DriverReport.Process {
    fileprivate init?(_ fields: [String: String]) {
        guard fields["type"]?.contains("C") == true, let id = fields["pid"].flatMap({ Int32($0) })
        else { return nil }
        let program = (fields["process_name"] ?? "").prefix { $0 != " " }
        self.init(
            id: id, name: String((program.split(separator: "/").last ?? "a program").prefix(24)),
            usedBytes: figure(fields["used_memory"]))
    }
}

/// Parses a number, converting MiB to bytes; `nil` for `N/A`, `[Not Supported]` and the like.
private func figure(_ text: String?) -> UInt64? {
    UInt32((text ?? "").prefix { $0 != " " }).map {
        UInt64($0) << (text?.hasSuffix("MiB") == true ? 20 : 0)
    }
}
