/// Lets tests run as long as their shares add up to no more than a capacity.
package actor TestSlots {
    private struct Waiter {
        let share: Int
        let name: String
        let admission: CheckedContinuation<Void, Never>
    }

    private var free: Int
    private var waiters: [Waiter] = []

    package init(capacity: Int) { free = capacity }

    package var waiterCount: Int { waiters.count }

    /// Waits for a share.
    ///
    /// Small shares go first, so no slot idles for a large one. Ties go by name, so the next test
    /// of a serialized suite does not queue behind all others.
    package func take(_ share: Int, for name: String) async {
        await withCheckedContinuation { admission in
            let place = waiters.firstIndex { ($0.share, $0.name) > (share, name) }
            waiters.insert(
                Waiter(share: share, name: name, admission: admission), at: place ?? waiters.count)
            give(0)
        }
    }

    /// Returns a share, or adds to the capacity.
    package func give(_ share: Int) {
        free += share
        while let next = waiters.first, next.share <= free {
            free -= next.share
            waiters.removeFirst().admission.resume()
        }
    }
}
