import Model

/// The seed addresses that a member was started with, and when to contact them next.
///
/// Time is counted in reconnection rounds, so that seeds need no timer of their own.
struct SeedContacts: Sendable {
    private let addresses: [PeerAddress]
    private var roundsLeft = 0
    private var backoffRounds = 1

    /// The longest pause between two contacts, in reconnection rounds.
    static let backoffRoundsMax = 8

    /// Keeps the first `Joiner.seedsMax` addresses.
    init(_ addresses: [PeerAddress] = []) {
        self.addresses = Array(addresses.prefix(Joiner.seedsMax))
    }

    /// Counts one reconnection round, and returns the seeds to contact in it.
    mutating func nextRound(isAnyMemberMissing: Bool) -> [PeerAddress] {
        guard isAnyMemberMissing else {
            (roundsLeft, backoffRounds) = (0, 1)
            return []
        }
        guard roundsLeft == 0 else {
            roundsLeft -= 1
            return []
        }
        roundsLeft = backoffRounds - 1
        backoffRounds = min(2 * backoffRounds, SeedContacts.backoffRoundsMax)
        return addresses
    }
}
