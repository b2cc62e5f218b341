import Dispatch
import Synchronization
import Glibc
import Model
import OperatingSystem

/// Queries NVIDIA's driver through `nvidia-smi`, which is unkillable while a GPU hangs.
package final class GPUDriver: Sendable {
    private enum State {
        case idle
        case asking(since: ContinuousClock.Instant)
        case answered(DriverReport)
    }

    private let program: String
    private let timeMax: Duration
    private let state = Mutex(State.idle)
    private let thread = BlockingQueue(width: 1)
    private let run = DispatchGroup()

    /// The query timeout; without persistence mode, each idle card takes up to 3 s to wake.
    package static let answerTimeMax: Duration = .seconds(30)
    /// The device nodes that CUDA needs beside a card's own.
    static let controlNodes = [
        "/dev/nvidiactl", "/dev/nvidia-modeset", "/dev/nvidia-uvm", "/dev/nvidia-uvm-tools",
    ]
    /// The size limit for `nvidia-smi` output; large, as each GPU lists all its supported clocks.
    private static let outputSizeBytesMax = 16 << 20

    /// Prepares to query `nvidia-smi`; `nil` if it is not installed.
    package init?(
        program: String? = Programs.locate("nvidia-smi"), timeMax: Duration = answerTimeMax
    ) {
        guard let program else { return nil }
        (self.program, self.timeMax) = (program, timeMax)
    }

    /// The minor numbers of the cards' device nodes, in order.
    static var minors: [UInt64] {
        Files.names(in: "/dev").compactMap { minor(of: "/dev/\($0)") }.sorted()
    }

    static func minor(of path: String) -> UInt64? {
        path.hasPrefix("/dev/nvidia") ? UInt64(path.dropFirst("/dev/nvidia".count)) : nil
    }

    /// Whether the machine has an NVIDIA GPU, even if no driver is loaded for it.
    static var hasCard: Bool {
        !minors.isEmpty
            || Files.names(in: "/sys/bus/pci/devices").map { "/sys/bus/pci/devices/\($0)" }.contains
            {
                Files.text("\($0)/vendor") == "0x10de"
                    && Files.text("\($0)/class")?.hasPrefix("0x03") == true
            }
    }

    /// Whether the device node of unified memory exists, which every CUDA program opens.
    static var hasUVMNode: Bool { Files.exists("/dev/nvidia-uvm") }

    /// Creates the device nodes that CUDA normally creates on first use, since CUDA cannot create
    /// them from inside a task.
    ///
    /// This runs a setuid helper, so call it before entering a user namespace.
    package static func makeNodes() {
        guard let helper = Programs.locate("nvidia-modprobe") else { return }
        let count = Files.names(in: "/proc/driver/nvidia/gpus").count
        if minors.count < count {
            _ = try? Programs.run(
                helper, (0..<count).map { "-c\($0)" } + ["-c255"], within: .seconds(5))
        }
        if !minors.isEmpty, !hasUVMNode {
            _ = try? Programs.run(helper, ["-u", "-c0"], within: .seconds(5))
        }
    }

    /// Starts a query unless one is pending, and waits for it; `nil` if it is still running.
    package func report(waiting wait: Duration) -> DriverReport? {
        state.withLock { current in
            guard case .idle = current else { return }
            current = .asking(since: .now)
            run.enter()
            thread.add { [self] in
                defer { run.leave() }
                let report = ask()
                state.withLock { $0 = .answered(report) }
            }
        }
        _ = run.wait(timeout: .now() + wait.seconds)
        return state.withLock { current in
            switch current {
            case .idle: return nil
            case .asking(let since): return .now - since >= timeMax ? hang : nil
            case .answered(let report):
                current = .idle
                return report
            }
        }
    }

    private var hang: DriverReport { DriverReport(failure: "nvidia-smi hangs") }

    private func ask() -> DriverReport {
        let all = output(["-q", "-x"]).map(DriverReport.init) ?? hang
        guard all.cards.isEmpty, !all.lost.isEmpty, let (listing, code) = output(["-L"]) else {
            return all
        }
        // Once one GPU is lost, older drivers report the remaining GPUs only when queried by UUID.
        var rest = DriverReport(listing, code: code)
        rest.failure = nil
        rest.cards = DriverReport.uuids(inListing: listing).flatMap {
            output(["-q", "-x", "-i", $0]).map(DriverReport.init)?.cards ?? []
        }
        return rest.lost.isEmpty ? all : rest
    }

    /// Runs `nvidia-smi` for its output and exit code; `nil` if it exceeds a limit.
    private func output(_ arguments: [String]) -> (String, Int32)? {
        do {
            let result = try ProgramResult(
                of: Invocation(helper: program, arguments), within: timeMax,
                sizeBytesMax: Self.outputSizeBytesMax, mergesErrors: true)
            return result.exceeded == nil
                ? (String(decoding: result.output, as: UTF8.self), result.code) : nil
        } catch {
            return (error.description, 127)
        }
    }
}
