package import Model

/// What lies on each GPU of a node, and which of them takes the next part.
///
/// `DevicePool` assigns parts by it, and the scheduler plans with a copy.
package struct GPULayout: Sendable {
    /// One GPU that the node offers, or that a container still holds.
    package struct Card: Sendable {
        /// The GPU.
        package let device: Device
        /// The memory that outside programs leave to parts, in MiB; 0 if the card takes none.
        package var mebibytes: UInt32 = 0
        /// Whether outside programs keep whole-card tasks off the card.
        package var isBusy = false
        /// Whether outside programs compute on the card.
        var isContended = false
        var isOffered = true
        /// The containers that have the whole card.
        var owners: [ContainerID] = []
        /// The larger of each container's part and its measured use, in MiB.
        package internal(set) var parts: [ContainerID: UInt32] = [:]

        /// Whether no container has the card or a part of it.
        package var isFree: Bool { owners.isEmpty && parts.isEmpty }

        /// The memory that is left for another part, in MiB.
        var room: UInt32 {
            owners.isEmpty ? parts.values.reduce(mebibytes) { $0 - min($0, $1) } : 0
        }
    }

    /// The GPUs; the free ones are in the order in which whole-card tasks get them.
    package private(set) var cards: [Card] = []

    /// Makes the layout of a node without parts, whose GPUs are only counted.
    package init() {}

    init(_ cards: [Card]) { self.cards = cards }

    // MARK: Changes

    /// Adds a task's GPUs or its part as `DevicePool` would, if they fit.
    package mutating func add(_ resources: Resources, of id: ContainerID, avoiding: Set<String>) {
        if resources.gpuMebibytes > 0 {
            let chosen = card(for: resources.gpuMebibytes, avoiding: avoiding)?.device
            guard let index = cards.firstIndex(where: { $0.device == chosen }) else { return }
            cards[index].parts[id] = resources.gpuMebibytes
            return
        }
        let free = cards.indices.filter { cards[$0].isFree && !cards[$0].isBusy }
        let isAvoided = { [cards] in avoiding.contains(cards[$0].device.shortName) }
        let ordered = free.filter { !isAvoided($0) } + free.filter(isAvoided)
        for index in ordered.prefix(Int(resources.counts[ResourceCounts.gpu])) {
            cards[index].owners = [id]
        }
    }

    /// Takes a container off its cards.
    package mutating func remove(_ id: ContainerID) {
        for index in cards.indices {
            cards[index].owners.removeAll { $0 == id }
            cards[index].parts[id] = nil
        }
    }

    // MARK: Queries

    /// The card for a part; `nil` if it fits on none.
    ///
    /// The fullest used card comes first, then the smallest free one, so that whole and large cards
    /// stay free. Those that outside programs compute on come next, and the avoided ones last.
    package func card(for mebibytes: UInt32, avoiding avoided: Set<String> = []) -> Card? {
        func order(_ card: Card) -> (Int, Int, Int, UInt32) {
            (
                avoided.contains(card.device.shortName) ? 1 : 0, card.isFree ? 1 : 0,
                card.isBusy || card.isContended ? 1 : 0, card.room
            )
        }
        return open.filter { $0.room >= mebibytes }.min { order($0) < order($1) }
    }

    /// The largest part that fits on a card other than these, in MiB.
    package func largestPart(except names: Set<String> = []) -> UInt32 {
        open.filter { names.isEmpty || !names.contains($0.device.shortName) }.map(\.room).max() ?? 0
    }

    /// The cards that a part may go to; one in use counts against the offered ones, even if it is gone.
    private var open: [Card] {
        let mayOpen = cards.count(where: \.isFree) > cards.count { !$0.isOffered }
        return mayOpen ? cards : cards.filter { !$0.isFree }
    }
}
