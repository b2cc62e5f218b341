import CShims

/// An eventfd that lets other threads wake a thread that polls descriptors.
struct Wakeup {
    /// Readable from `signal` until `clear`.
    let descriptor: Descriptor

    init?() {
        guard let counter = Descriptor(magpie_eventfd()) else { return nil }
        descriptor = counter
    }

    func signal() { _ = withUnsafeBytes(of: UInt64(1)) { descriptor.write($0) } }

    func clear(ifAmong ready: Set<Int32>) {
        if ready.contains(descriptor.number) { _ = descriptor.read(count: 8) }
    }
}
