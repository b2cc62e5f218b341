import Model

/// Simulates the checkpoint folder of one attempt.
///
/// The program saves at a steady pace, and once more when it exits by itself. Each save takes a
/// while, so a killed program may leave a half-written checkpoint.
struct VirtualFolder {
    enum Content: Hashable {
        /// The checkpoint that was restored before the start, if any.
        case restored(FileTree?)
        /// The program's completed checkpoint save with this number.
        case saved(Int)
        /// The program's partly written checkpoint save with this number.
        case torn(Int)
    }

    /// How long a save takes, in nanoseconds.
    private static let saveTime: Int64 = 250_000_000

    let restored: Checkpoint?
    /// The time from the start of one save to that of the next, in nanoseconds.
    let pace: Int64
    var started: Int64?
    /// When the node first asked the program to end.
    var stopped: Int64?
    var end: (time: Int64, exit: ExitStatus?)?

    /// The last save that the program had completed by `time`.
    func lastWhole(at time: Int64) -> Content {
        let count = saveCount(begunBy: min(time, end?.time ?? time) - VirtualFolder.saveTime)
        return count == 0 ? .restored(restored?.tree) : .saved(count)
    }

    /// The folder's content after the program has ended; `nil` while it runs.
    var left: Content? {
        guard let end else { return nil }
        let count = saveCount(begunBy: end.time)
        if let exit = end.exit, exit.code < 128 { return .saved(count + 1) }
        let isWhole = count == saveCount(begunBy: end.time - VirtualFolder.saveTime)
        return isWhole ? lastWhole(at: end.time) : .torn(count)
    }

    /// The content that a read of the folder returns at this time.
    func content(at time: Int64) -> Content? {
        end.map { $0.time <= time } == true ? left : lastWhole(at: time)
    }

    /// When the folder first has this content.
    func firstTime(of content: Content) -> Int64 {
        switch content {
        case .restored: started ?? 0
        case .torn: end?.time ?? 0
        case .saved(let number):
            min((started ?? 0) + Int64(number) * pace + VirtualFolder.saveTime, end?.time ?? .max)
        }
    }

    /// Whether the folder still holds the last save completed before the stop request.
    var wasQuiet: Bool { end.map { lastWhole(at: min(stopped ?? $0.time, $0.time)) } == left }

    private func saveCount(begunBy time: Int64) -> Int {
        started.map { Int(max(time - $0, 0) / pace) } ?? 0
    }
}
