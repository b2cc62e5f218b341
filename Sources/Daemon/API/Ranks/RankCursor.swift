import Model

/// A place in the output of each rank of one attempt, as text: `TOKEN_SEGMENT-OFFSET_SEGMENT-OFFSET…`.
struct RankCursor: Equatable {
    /// Rank 0's fencing token, which identifies the attempt.
    let attempt: FencingToken
    /// Each rank's log position; `nil` until the start of the requested tail is found.
    var places: [LogCursor?]

    var text: String {
        places.reduce(into: "\(attempt)") { text, place in
            text += place.map { "_\($0.segment)-\($0.offset)" } ?? "_"
        }
    }
}

extension RankCursor {
    /// Parses a cursor from its text form.
    init?(_ text: String, rankCount: Int) {
        let parts = text.split(separator: "_", omittingEmptySubsequences: false)
        guard parts.count == rankCount + 1, let token = AttemptCursor("\(parts[0])-0-0")?.attempt
        else { return nil }
        self.init(attempt: token, places: [])
        for part in parts.dropFirst() {
            let place = AttemptCursor("\(token)-\(part)")?.place
            guard place != nil || part.isEmpty else { return nil }
            places.append(place)
        }
    }
}
