import ControlAPI
import Model

/// Merges the remarks of an array's chunks into one per cause, naming the first few chunks.
struct ChunkRemarks {
    private struct Tally {
        let first: OutputRemark
        var chunks: [Int] = []
        var moreCount = 0
        var pathsDiffer = false
    }

    /// The most chunks that one merged remark lists.
    private static let namedMax = 5

    private let array: ArraySpec
    private var tallies: [OutputRemark.Cause: Tally] = [:]
    private var derived: [RemarkView] = []

    init(of array: ArraySpec) {
        self.array = array
    }

    mutating func add(_ outputs: AttemptOutputs, of chunk: Int) {
        if derived.isEmpty { derived = outputs.derivedRemarks }
        for remark in outputs.remarks {
            var tally = tallies[remark.cause] ?? Tally(first: remark)
            if tally.chunks.count < Self.namedMax {
                tally.chunks.append(chunk)
            } else {
                tally.moreCount += 1
            }
            tally.pathsDiffer = tally.pathsDiffer || remark != tally.first
            tallies[remark.cause] = tally
        }
    }

    /// The merged remarks, if any.
    var views: [RemarkView]? {
        let stored = OutputRemark.Cause.allCases.compactMap { tallies[$0] }.map {
            let remark = $0.pathsDiffer ? $0.first.amongOthers : $0.first
            return RemarkView(
                cause: remark.cause.rawValue, message: "\(members(of: $0)): \(remark.message)")
        }
        return (stored + derived).nonEmpty
    }

    private func members(of tally: Tally) -> String {
        let list = tally.chunks.map { "\(array.indices(ofChunks: $0...$0))" }
        let noun = array.chunkSize > 1 ? "the chunk" : "member"
        return noun + (list.count > 1 ? "s" : "") + (array.chunkSize > 1 ? " of " : " ")
            + list.joined(separator: ", ")
            + (tally.moreCount > 0 ? " and \(tally.moreCount) more" : "")
    }
}

extension OutputRemark {
    fileprivate var amongOthers: OutputRemark {
        detail.isEmpty ? self : OutputRemark(cause, detail: "\(detail), among others")
    }
}
