import Foundation
import Glibc
import Synchronization
import Testing

/// The CPU time of each suite that starts processes or uses sockets; printed when the tests end.
///
/// A program's time goes to the suite that has waited for it. The time of the tests' own process is
/// divided evenly among the running tests. Containers are nobody's children, and do not count.
package enum SuiteTimes {
    private struct Ledger {
        var seconds: [String: Double] = [:]
        var running: [String] = []
        var ownSeconds = 0.0
        var childSeconds = 0.0

        mutating func settle(for suite: String) {
            let own = cpuSeconds(of: RUSAGE_SELF)
            let children = cpuSeconds(of: RUSAGE_CHILDREN)
            for name in running {
                seconds[name, default: 0] += (own - ownSeconds) / Double(running.count)
            }
            seconds[suite, default: 0] += children - childSeconds
            ownSeconds = own
            childSeconds = children
        }
    }

    private static let ledger: Mutex<Ledger> = {
        atexit { SuiteTimes.printAll() }
        return Mutex(Ledger())
    }()

    /// Runs a test, and adds its time to that of its suite.
    static func count(_ test: Test, _ body: () async throws -> Void) async throws {
        let suite = suite(of: test)
        ledger.withLock {
            $0.settle(for: suite)
            $0.running.append(suite)
        }
        defer {
            ledger.withLock { ledger in
                ledger.settle(for: suite)
                if let place = ledger.running.firstIndex(of: suite) {
                    ledger.running.remove(at: place)
                }
            }
        }
        try await body()
    }

    /// Adds the time of the program that has just ended to the current test's suite.
    package static func countEndedProgram() {
        guard let test = Test.current else { return }
        ledger.withLock { $0.settle(for: suite(of: test)) }
    }

    private static func suite(of test: Test) -> String {
        ([test.id.moduleName] + test.id.nameComponents.prefix(1)).joined(separator: ".")
    }

    private static func cpuSeconds(of who: __rusage_who) -> Double {
        var usage = rusage()
        getrusage(who.rawValue, &usage)
        return [usage.ru_utime, usage.ru_stime].reduce(0) {
            $0 + Double($1.tv_sec) + Double($1.tv_usec) / 1e6
        }
    }

    private static func printAll() {
        for (suite, seconds) in ledger.withLock({ $0.seconds }).sorted(by: { $0.value > $1.value })
        {
            print(String(format: "%7.1f s of CPU  ", seconds) + suite)
        }
    }
}
