package import Gossip
package import Model
package import Table

/// What tasks take of a node according to the table, with their GPU parts card by card.
///
/// Only the node itself knows what is really used.
package struct NodeLoad: Sendable {
    /// A GPU that has parts.
    package struct Card: Hashable, Sendable {
        let name: String
        let mebibytes: UInt32
    }

    private let capacity: Resources
    private let gpuSizes: [UInt32]
    private var sum = Resources.zero
    private var cards: [(card: Card, room: UInt32)] = []

    /// Describes an idle node; `capacity` replaces the advertised one.
    package init(on node: NodeMetadata, capacity: Resources? = nil) {
        (self.capacity, gpuSizes) = (capacity ?? node.capacity, node.gpuSizes)
    }

    /// How many GPUs have parts.
    package var sharedCardCount: Int { cards.count }

    /// Adds a task; a part whose card is not known goes where it fits, or takes a card of its own.
    ///
    /// - Returns: The card of the task's part.
    @discardableResult
    package mutating func add(_ resources: Resources, on known: Card? = nil) -> Card? {
        sum = sum + resources.withoutPart
        let part = resources.gpuMebibytes
        guard part > 0 else { return nil }
        let card = known ?? card(for: part) ?? newCard(mebibytes: part)
        if let index = cards.firstIndex(where: { $0.card == card }) {
            cards[index].room -= min(cards[index].room, part)
        } else {
            cards.append((card, card.mebibytes - min(card.mebibytes, part)))
            sum.counts = sum.counts + ResourceCounts([ResourceCounts.gpu: 1])
        }
        return card
    }

    /// Whether the tasks so far and one with `demand` fit the node together.
    package func admits(_ demand: Resources) -> Bool {
        guard demand.gpuMebibytes > 0 else { return (sum + demand).fits(within: capacity) }
        guard let card = card(for: demand.gpuMebibytes) else { return false }
        var later = self
        later.add(demand, on: card)
        return later.admits(.zero)
    }

    /// Whether enough is left of each resource that `demand` needs, whatever else is overbooked.
    package func leavesRoom(for demand: Resources) -> Bool {
        let rest = capacity.left(after: sum)
        guard demand.withoutPart.fits(within: rest) else { return false }
        let part = demand.gpuMebibytes
        return part == 0 || cards.contains { $0.room >= part }
            || card(for: part) != nil && rest.counts[ResourceCounts.gpu] > 0
    }

    private func card(for part: UInt32) -> Card? {
        if let used = cards.filter({ $0.room >= part }).min(by: { $0.room < $1.room }) {
            return used.card
        }
        guard let size = gpuSizes.first(where: { $0 >= part }) else { return nil }
        // The table does not say which size a free card has, so count on a large one only if no task
        // may have taken it.
        let smallCount = cards.count { $0.card.mebibytes < part }
        let isSure = size == gpuSizes.first || sum.counts[ResourceCounts.gpu] == smallCount
        return isSure ? newCard(mebibytes: size) : nil
    }

    private func newCard(mebibytes: UInt32) -> Card {
        var number = cards.count
        while cards.contains(where: { $0.card.name == "+\(number)" }) { number += 1 }
        return Card(name: "+\(number)", mebibytes: mebibytes)
    }
}

extension TaskRecord {
    /// The GPU on which the newest attempt has its part, once its node has said so.
    package var sharedCard: NodeLoad.Card? {
        guard spec.resources.gpuMebibytes > 0, let gpus = latestAttempt?.reason.gpus,
            let name = gpus.names.first, let size = gpus.cardMebibytes
        else { return nil }
        return NodeLoad.Card(name: name, mebibytes: size)
    }

    /// What the task counts as in shares and limits while a node holds it.
    package var charge: Resources { spec.resources.charged(onCard: sharedCard?.mebibytes) }
}
