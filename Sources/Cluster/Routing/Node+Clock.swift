import Lock
import Model

/// Routes the comparison of clocks, and the alarms that depend on it.
extension Node {
    mutating func checkClocks(at now: Instant, emit: (NodeEffect) -> Void) {
        var panel = ClockPanel(
            of: id, reachable: features.peers(with: .schedules), voters: lock.voters,
            hasOtherMembers: !membership.isLastMember)
        panel.awaitsPeers =
            now - lifecycle.started < ClockReadings.lifetime && membership.otherMemberCount > 1
        let own = clock.wall.time(at: now)
        perform(clock.agreement.step(panel, own: own, at: now), at: now, emit: emit)
        for user in ClockUser.allCases {
            guard let time = clock.agreement.takeRungAlarm(of: user, own: own, at: now) else {
                continue
            }
            perform(alarmRang(user, reached: time, at: now), at: now, emit: emit)
        }
    }

    private mutating func alarmRang(
        _ user: ClockUser, reached: WallTime, at now: Instant
    ) -> [Action] {
        switch user {
        case .delays: gate.timeReached(reached, table)
        case .schedules: schedules.alarmRang(reached: reached)
        }
    }
}
