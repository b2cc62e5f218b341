import Model

extension LockTable {
    /// Checks the invariants of a change to a task's entry.
    ///
    /// They hold for any operation on any table, so no peer's request or snapshot can break them.
    func checkChange(of task: TaskID, from last: Entry?, to next: Entry?) {
        func check(_ holds: Bool, _ rule: StaticString) {
            invariant(
                holds,
                "\(rule): task \(task) went from \(String(describing: last)) to "
                    + "\(String(describing: next)) in generation \(generation)")
        }
        switch (last, next) {
        case (.held(let claim)?, .held(let kept)?):
            check(
                kept.token == claim.token || mutation.isOn(.grantsHeldTasks),
                "a task has one holder")
        case (.held(let claim)?, .open(let token, _, _, _)?),
            (.held(let claim)?, .closed(_, let token?, _)?):
            check(token == claim.token, "a claim ends under its own token")
        case (.held?, _):
            check(false, "a claim ends under its own token")
        case (.open(let token, _, _, _)?, .held(let claim)?):
            check(claim.token > token || mutation.isOn(.repeatsToken), "a task's tokens only rise")
        case (.closed?, _):
            check(next == last || mutation.isOn(.reopensClosed), "the first close stands")
        case (.open?, _), (nil, _):
            break
        }
    }
}
