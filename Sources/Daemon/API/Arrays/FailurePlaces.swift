import Cluster
import ControlAPI
import Model
import Table

/// Tallies an array's failed chunks by node and GPU.
struct FailurePlaces {
    private struct Place: Hashable {
        let node: NodeID
        let gpus: String?
    }

    private var tallies: [Place: (failed: Int, all: Int)] = [:]

    private static let shownMax = 4

    /// Tallies the chunks' results: all of them if `isWhole`, else only the first page.
    init(_ results: ChunkResults, isWhole: Bool) {
        results.forEach(below: isWhole ? .max : ResultPage.chunkCount) { chunk in
            guard let node = chunk.node, chunk.kind == .failed || chunk.kind == .complete else {
                return
            }
            let place = Place(node: node, gpus: chunk.gpus.map { GPUUsageView($0).text })
            tallies[place, default: (0, 0)].all += 1
            if chunk.kind == .failed { tallies[place]?.failed += 1 }
        }
    }

    /// Lists where chunks failed, worst first, as in `gpu2 GPU 1 (3 of 3 there)`.
    ///
    /// Returns `nil` if all ran on one node without GPUs.
    func text(_ names: [NodeID: String]) -> String? {
        let failing = tallies.filter { $1.failed > 0 }.map { place, tally in
            (
                -tally.failed,
                "\(names[place.node] ?? "\(place.node)")\(place.gpus.map { " \($0)" } ?? "") (\(tally.failed) of \(tally.all) there)"
            )
        }
        guard !failing.isEmpty, tallies.count > 1 || tallies.keys.first?.gpus != nil else {
            return nil
        }
        return NameList(failing.sorted(by: <).map(\.1), shownMax: Self.shownMax).description
    }
}
