import CShims
import Foundation
import Glibc
import Model

/// One thread that waits for container events: an exit file appears, a monitor dies, a log grows.
final class ContainerWatcher: @unchecked Sendable {
    enum Notice { case exitFileAppeared, monitorDied, logChanged }

    private let lock = NSLock()
    private let inotify: Descriptor
    private let wake: Wakeup
    private let exitsWatch: Int32
    private var logWatches: [Int32: ContainerID] = [:]
    private var monitors: [ContainerID: Descriptor] = [:]
    private var isStopped = false
    private var tell: (Notice, ContainerID) -> Void = { _, _ in }

    init(exits: String) throws(RunnerError) {
        guard let inotify = Descriptor(inotify_init1(Int32(IN_CLOEXEC | IN_NONBLOCK))),
            let wake = Wakeup()
        else { throw Files.failure("watch", exits) }
        (self.inotify, self.wake) = (inotify, wake)
        exitsWatch = inotify_add_watch(inotify.number, exits, UInt32(IN_MOVED_TO))
        guard exitsWatch >= 0 else { throw Files.failure("watch", exits) }
    }

    /// Starts the watcher's thread; call it once, before any other method.
    func start(telling tell: @escaping @Sendable (Notice, ContainerID) -> Void) {
        self.tell = tell
        let thread = Thread { [self] in loop() }
        thread.name = "magpie-watcher"
        thread.start()
    }

    func stop() {
        lock.withLock { isStopped = true }
        wake.signal()
    }

    /// Watches a container's log for changes, and its monitor for exit.
    func watch(_ id: ContainerID, log: String, monitor: pid_t?) {
        let watch = inotify_add_watch(inotify.number, log, UInt32(IN_MODIFY | IN_CREATE))
        let descriptor = monitor.flatMap { Descriptor(process: $0) }
        lock.withLock {
            if watch >= 0 { logWatches[watch] = id }
            if let descriptor { monitors[id] = descriptor }
        }
        // The monitor is already dead, so report that now: no event would come.
        if descriptor == nil { tell(.monitorDied, id) }
        wake.signal()
    }

    func forget(_ id: ContainerID) {
        lock.withLock {
            for (watch, watched) in logWatches where watched == id {
                inotify_rm_watch(inotify.number, watch)
                logWatches[watch] = nil
            }
            monitors[id] = nil
        }
    }

    private func loop() {
        while true {
            let (stopped, watched) = lock.withLock {
                (isStopped, monitors.sorted { $0.key < $1.key })
            }
            if stopped { break }
            let ready = Descriptor.ready(
                reading: [inotify, wake.descriptor] + watched.map(\.value))
            wake.clear(ifAmong: ready)
            // Read exit files first, so that a monitor's normal exit is not taken for a crash.
            if ready.contains(inotify.number) { readEvents() }
            for (id, monitor) in watched where ready.contains(monitor.number) {
                let isOurs = lock.withLock { monitors.removeValue(forKey: id) != nil }
                if isOurs { tell(.monitorDied, id) }
            }
        }
    }

    /// Reads just one batch of inotify events, so that one busy log cannot starve other containers.
    private func readEvents() {
        let batch = EventBatch()
        let context = Unmanaged.passUnretained(batch).toOpaque()
        _ = magpie_inotify_read(inotify.number, context) { context, watch, name in
            guard let context, let name else { return }
            Unmanaged<EventBatch>.fromOpaque(context).takeUnretainedValue()
                .events.append((watch, String(cString: name)))
        }
        var changed: Set<ContainerID> = []
        for (watch, name) in batch.events {
            if watch == exitsWatch {
                if let id = ContainerID(name) { tell(.exitFileAppeared, id) }
            } else if let id = lock.withLock({ logWatches[watch] }), changed.insert(id).inserted {
                tell(.logChanged, id)
            }
        }
    }

    private final class EventBatch {
        var events: [(Int32, String)] = []
    }
}
