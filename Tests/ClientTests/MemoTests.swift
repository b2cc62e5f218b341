import Dispatch
import Foundation
import OperatingSystem
import Synchronization
import TestSupport
import Testing

@testable import ClientFixtures
@testable import Console

/// Clients that change one memo at once.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct MemoTests {
    @Test func `every line stays, and is new to only one client`() throws {
        let folder = try ScratchFolder()
        let memo = Memo(at: "\(folder.path)/memo", patience: .seconds(1_800))
        let new = Mutex<[String]>([])
        let group = DispatchGroup()
        for client in 1...4 {
            DispatchQueue.global().async(group: group) {
                for round in 1...50 {
                    let added = memo.add(["\(client) \(round)", "all \(round)"])
                    new.withLock { $0 += added }
                }
            }
        }
        group.wait()
        let added = new.withLock { $0.sorted() }
        #expect(added.count == 250 && added == memo.lines.sorted())
    }

    @Test func `a stopped client holds no other up`() throws {
        let folder = try ScratchFolder()
        let memo = Memo(at: "\(folder.path)/memo", patience: .milliseconds(1))
        memo.update { lines in
            #expect(memo.add(["meanwhile"]) == ["meanwhile"])
            return lines
        }
    }
}
