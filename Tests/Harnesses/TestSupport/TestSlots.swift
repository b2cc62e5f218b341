/// A weighted semaphore that limits the total number of slots held by running tests.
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

    /// Waits until `share` slots are free, and takes them.
    ///
    /// Small requests go first, so that no slot stays idle while a large request waits. Equal
    /// requests are ordered by name, so that the next test of a serialized suite does not queue
    /// behind all others.
    package func take(_ share: Int, for name: String) async {
        await withCheckedContinuation { admission in
            let place = waiters.firstIndex { ($0.share, $0.name) > (share, name) }
            waiters.insert(
                Waiter(share: share, name: name, admission: admission), at: place ?? waiters.count)
            give(0)
        }
    }

    /// Frees `share` slots; also used to add to the capacity.
    package func give(_ share: Int) {
        free += share
        while let next = waiters.first, next.share <= free {
            free -= next.share
            waiters.removeFirst().admission.resume()
        }
    }
}
