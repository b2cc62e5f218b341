import Gossip
import Lock
import Model

/// A timer, tagged with the component that set it.
///
/// Timers are never canceled: the component checks whether one still matters when it expires. They
/// share one heap, so those with the same deadline expire in the order in which they were set.
enum NodeTimer: Sendable {
    case content(ContentTimer)
    case execution(ExecutionTimer)
    case scheduling(SchedulingTimer)
    case admin(AdminTimer)
}

/// Performs the components' actions, and feeds events to the protocols.
///
/// These functions and `drainEffects` are recursive. Unless prevented, the optimiser inlines them
/// many levels deep, which triples the module's compile time and makes stack frames of 120 KiB.
extension Node {
    mutating func perform(_ actions: [CommonAction]) { for action in actions { perform(action) } }

    @inline(never) mutating func perform(_ action: CommonAction) {
        switch action {
        case .reply(let request, let reply): emit(.reply(request, reply))
        case .gossip(let event): gossip(event)
        case .notice(let severity, let text, let task):
            emit(.observe(.notice(severity, text, task: task)))
        case .drop(let reason): emit(.observe(.dropped(reason: reason)))
        }
    }

    mutating func gossip(_ event: GossipEvent) {
        if feed.update(digest: table.digest) { membership.piggyback = replica.digestBytes }
        membership.handle(event, at: now) { effects.append(.gossip($0)) }
        drainEffects()
    }

    mutating func table(_ event: TableEvent) {
        replica.handle(event, at: now) { effects.append(.table($0)) }
        drainEffects()
    }

    mutating func lock(_ event: LockEvent) {
        guard !membership.isProving else { return }
        lock.handle(event, at: now) { effects.append(.lock($0)) }
        drainEffects()
    }

    mutating func images(_ event: ImageEvent) {
        content.images.handle(event, at: now) { effects.append(.images($0)) }
        drainEffects()
    }

    @inline(never) private mutating func drainEffects() {
        guard effects.beginDraining() else { return }
        while let effect = effects.next() {
            switch effect {
            case .gossip(let effect): apply(effect)
            case .table(let effect): apply(effect)
            case .lock(let effect): apply(effect)
            case .images(let effect): apply(effect)
            }
        }
    }
}
