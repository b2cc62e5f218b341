import Gossip
import Model

/// Routes a change of the machine's devices.
extension Node {
    /// Hands out, schedules and advertises by the new offer; containers keep what they have.
    mutating func devicesChanged(_ offer: DeviceOffer, at now: Instant, emit: (NodeEffect) -> Void)
    {
        configuration.capacity.counts = offer.counts
        configuration.devices = offer.devices
        scheduler.reconfigure(configuration)
        let actions = lifecycle.drain.advertise(configuration.metadata, in: membership)
        perform(actions, at: now, emit: emit)
        for id in supervisor.devicesChanged(offer) {
            container(id, .declined("the node's devices have changed"), at: now, emit: emit)
        }
        guard lifecycle.phase != .starting, lifecycle.phase != .halted else { return }
        reconsiderOpenTasks(at: now, emit: emit)
        scheduler.wake()
    }
}
