import Dispatch
import FileTrees
import Glibc
import Model
import Synchronization

/// Takes the periodic checkpoints of one running container, each at a quiet moment.
///
/// The program is not paused. Instead, a read is discarded if the folder changed meanwhile.
final class CheckpointWatch: @unchecked Sendable {
    typealias Answer = @Sendable (CheckpointResult) -> Void

    private struct Request {
        let previous: BlobDigest?
        let isPart: Bool
        let due: ContinuousClock.Instant
        let answer: Answer
    }

    private enum Step {
        case answer(CheckpointResult)
        /// Retry later; if the request times out, reply with this failure.
        case wait(CheckpointFailure, atLeast: Duration)
    }

    /// The reply to a request interrupted by the container's end.
    static let abandoned = CheckpointResult.notStored(CheckpointFailure(.interrupted))

    /// The longest quiet moment that a checkpoint can require; with a short checkpoint interval, a
    /// shorter moment is enough.
    private static let quietTimeMax: Duration = .seconds(2)
    /// The shortest and longest delay between two scans.
    private static let pauses: ClosedRange<Duration> = .milliseconds(100) ... .seconds(10)
    /// The minimum delay between scans, as a multiple of one scan's duration, to limit CPU use.
    private static let pausePerLookTime = 10
    /// The longest that a signal to the program is held back while its open files are scanned.
    ///
    /// A scan takes milliseconds on an idle node. One that comes after the signal misses a
    /// half-written file, so the bound must also hold on an overloaded node.
    private static let signalDelayMax = DispatchTimeInterval.seconds(3)

    private let folder: CheckpointFolder
    private let paths: ContainerPaths
    private let packer: CheckpointPacker
    private let activity: FolderActivity
    /// Records renames and removals in the checkpoint folder; `nil` unless this is a rank.
    private let journal: FolderJournal?
    /// Watches the folder in place of `activity` if the task uses live sync; otherwise `nil`.
    private let liveSync: LiveSyncWatch?
    /// Watches and packs the job's other outputs; `nil` without `checkpointsOutputs`.
    private let outputs: (watch: OutputsWatch, packer: OutputsPacker)?
    private let isEnded = Atomic(false)
    private let queue = DispatchQueue(label: "magpie.checkpoint")
    /// The pending checkpoint request; this and later properties are accessed only on `queue`.
    private var request: Request?
    /// The tree last packed from this rank's folder, and the scan made just before packing.
    private var reading: (part: BlobDigest, look: FolderActivity.Look)?
    private var isClosed = false
    private var quietTime: Duration
    private var nextTick: DispatchWorkItem?

    init(
        _ folder: CheckpointFolder, _ paths: ContainerPaths, packer: CheckpointPacker,
        processes: @escaping @Sendable () -> [pid_t]
    ) {
        (self.folder, self.paths, self.packer) = (folder, paths, packer)
        activity = FolderActivity(of: folder, processes: processes)
        liveSync = LiveSyncPacker(folder, packer).map { LiveSyncWatch($0, processes: processes) }
        outputs = folder.outputsPart.flatMap { LiveSyncPacker($0, packer) }.map {
            let watch = OutputsWatch(of: $0.folder, processes: processes)
            return (watch, OutputsPacker($0, packer, watch: watch))
        }
        journal = PartPacker(folder: folder, blobs: packer.blobs).prepared.flatMap {
            FolderJournal(of: folder, started: $0)
        }
        quietTime = max(CheckpointPacker.quietTimeMin, min(folder.interval / 30, Self.quietTimeMax))
        queue.async { [self] in tick() }
    }

    /// Stores the checkpoint folder in the background at the next quiet moment; gives up if none
    /// occurs within a checkpoint interval.
    func store(previous: BlobDigest?, isPart: Bool = false, _ answer: @escaping Answer) {
        queue.async { [self] in
            guard !isClosed, request == nil else { return answer(Self.abandoned) }
            // Allow a whole checkpoint interval: recognizing a new file as a log takes that long.
            let due = ContinuousClock.now + folder.interval + Self.quietTimeMax
            request = Request(previous: previous, isPart: isPart, due: due, answer: answer)
            tick()
        }
    }

    /// Checks in the background that the checkpoint folder, apart from log files, has not changed
    /// since it was packed as `part`; if so, answers `unchanged`.
    func confirm(_ part: BlobDigest?, _ answer: @escaping Answer) {
        queue.async { [self] in
            let isSame = reading.map { $0.part == part && (try? isAsAt($0.look)) == true } ?? false
            let changed = CheckpointFailure(.busy, detail: "it changed while other ranks were read")
            answer(isStopping ? Self.abandoned : isSame ? .unchanged : .notStored(changed))
        }
    }

    /// Records the files open for writing, which a signal may leave half-written; blocks briefly.
    func willSignal(isStop: Bool) {
        guard folder.stopTime == nil else { return }
        defer { if isStop { folder.recordStop() } }
        let isDone = DispatchSemaphore(value: 0)
        DispatchQueue(label: "magpie.checkpoint-glance").async { [self] in
            glance()
            isDone.signal()
        }
        _ = isDone.wait(timeout: .now() + Self.signalDelayMax)
    }

    /// Stops watching and reading the checkpoint folder; returns at once.
    func end() {
        isEnded.store(true, ordering: .relaxed)
        queue.async { [self] in tick() }
    }

    /// Stops watching, blocks until reading has ended, and answers a pending request.
    ///
    /// The core already knows that the container ended, so that answer causes no warning.
    func close() {
        end()
        queue.sync {
            isClosed = true
            journal?.flush()
            request.take()?.answer(Self.abandoned)
        }
    }

    /// Whether the container is stopping; periodic checkpoints then end, since even closed files
    /// may be incomplete.
    private var isStopping: Bool {
        isEnded.load(ordering: .relaxed) || Files.exists(paths.endCauseFile)
            || paths.program == nil
    }

    /// Whether the container is frozen or was just thawed; its checkpoint folder then looks quiet
    /// even in the middle of a save.
    private var isPaused: Bool {
        let now = WallTime(milliseconds: Int64(time(nil)) * 1_000)
        return paths.wasPaused(within: Self.quietTimeMax, of: now)
    }

    private func tick() {
        nextTick.take()?.cancel()
        let start = ContinuousClock.now
        var pause = min(
            folder.interval / 20, liveSync == nil ? Self.pauses.upperBound : LiveSyncWatch.pause)
        guard !isEnded.load(ordering: .relaxed) else { return }
        if isPaused {
            if let due = request?.due, due <= start { request.take()?.answer(Self.abandoned) }
        } else if let request, !isStopping {
            switch step(for: request) {
            case .wait where isStopping: break
            case .wait(_, let time) where start < request.due: pause = time
            case .wait(let failure, _):
                // The folder never became quiet, so require less quiet time from now on.
                if failure.cause == .busy { quietTime = CheckpointPacker.quietTimeMin }
                self.request.take()?.answer(.notStored(failure))
            case .answer(let result): self.request.take()?.answer(result)
            }
        } else if !isStopping {
            glance()
        } else if paths.program != nil {
            liveSync?.glance(isStopping: true)
            outputs?.watch.look()
        }
        let rest = min(
            (ContinuousClock.now - start) * Self.pausePerLookTime, Self.pauses.upperBound)
        let next = DispatchWorkItem { [self] in tick() }
        nextTick = next
        let delay = max(pause, rest, Self.pauses.lowerBound)
        queue.asyncAfter(deadline: .now() + .nanoseconds(Int(delay.nanoseconds)), execute: next)
    }

    private func glance() {
        if let liveSync { liveSync.glance() } else { activity.glance() }
        outputs?.watch.look()
    }

    private func step(for request: Request) -> Step {
        do {
            if let liveSync {
                let result = try liveSync.store(
                    previous: request.previous, quietTime: quietTime,
                    isCanceled: { [self] in isEnded.load(ordering: .relaxed) },
                    isStopping: { isStopping || isPaused })
                return result.map(Step.answer) ?? .wait(CheckpointFailure(.busy), atLeast: .zero)
            }
            let look = try activity.look()
            if let file = look.open.unfinished {
                return .wait(.busy(file, "is open for writing"), atLeast: .zero)
            }
            let latest = look.survey.latestChange?.path ?? folder.paths[0]
            let changing = CheckpointFailure.busy(latest, "changed last")
            guard look.quietTime >= quietTime else {
                return .wait(changing, atLeast: quietTime - look.quietTime)
            }
            // The program may be replacing the folder; reading now would mark all files deleted.
            if request.isPart, look.survey.finding == .missing {
                return .wait(CheckpointFailure(.empty), atLeast: .seconds(1))
            }
            let result = try read(request, after: look)
            let overtaken = CheckpointFailure(.busy, detail: "it changed while it was read")
            return result.map(Step.answer) ?? .wait(overtaken, atLeast: .zero)
        } catch {
            let failure = CheckpointFailure(error, in: folder.work)
            guard !isStopping else { return .wait(failure, atLeast: .zero) }
            // The folder is briefly missing while a program replaces it.
            let isGap = failure.cause == .empty && (try? folder.survey().finding) == .missing
            guard isGap, request.previous != nil else { return .answer(.notStored(failure)) }
            return .wait(failure, atLeast: .seconds(1))
        }
    }

    /// Stores the checkpoint folder; returns `nil` if it has changed since the scan `look`.
    private func read(_ request: Request, after look: FolderActivity.Look) throws
        -> CheckpointResult?
    {
        let isCanceled = { [self] in isEnded.load(ordering: .relaxed) }
        guard request.isPart else {
            return try packer.store(
                folder, version: look.survey.version, previous: request.previous,
                mapped: look.mapped, outputs: outputs?.packer, isCanceled: isCanceled,
                isWhole: { try isAsAt(look) })
        }
        journal?.flush()
        let part = PartPacker(folder: folder, blobs: packer.blobs)
        let result = try packer.store(
            folder, version: nil, previous: nil, mapped: look.mapped, isCanceled: isCanceled,
            pack: { try part.pack(into: $0, options: $1) }, isWhole: { try isAsAt(look) })
        if case .stored(let tree)? = result { reading = (tree.digest, look) }
        return result
    }

    private func isAsAt(_ look: FolderActivity.Look) throws -> Bool {
        let after = try activity.look()
        return after.survey.fingerprint == look.survey.fingerprint && after.open == look.open
            && !isStopping && !isPaused
    }
}
