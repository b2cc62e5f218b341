import Messaging
import Model

extension Allocation {
    /// The commands and timers that stop the allocation's container.
    func stop(because cause: EndCause, at now: Instant) -> [Action] {
        guard claim.rank?.exit == nil else { return [.container(id, .noteEnd(cause))] }
        let (graceEnd, abortTime) = (now + spec.grace, ContainerSupervisor.abortTimeMax)
        switch phase {
        case .creating: return [.timer(.supervisor(.creationOverdue(id)), due: now + abortTime)]
        case .starting where cause != .forfeited:
            // Don't signal yet: the handler of `.started` will stop the container.
            return [.timer(.supervisor(.graceEnded(id)), due: graceEnd + abortTime)]
        case .running where cause != .forfeited:
            return [
                .container(id, .noteEnd(cause)), .container(id, .stop(spec.options.stopSignal)),
                .timer(.supervisor(.graceEnded(id)), due: graceEnd),
            ]
        case .starting, .running: return id.kill(because: cause)
        case .ended: return []
        }
    }
}

extension ContainerID {
    /// Saves the cause before killing the container, so that a restarted daemon knows why it ended.
    func kill(because cause: EndCause) -> [Action] {
        [.container(self, .noteEnd(cause)), .container(self, .kill)]
    }
}
