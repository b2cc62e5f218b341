import Foundation
import Lock
import Model
import Testing

@Suite struct ShippedBuildTests {
    private static let isShipped = ProcessInfo.processInfo.environment["MAGPIE_BUILD"] == "shipped"

    @Test(.enabled(if: isShipped, "only Scripts/test builds the programs as they ship"))
    func `no mutation can be switched on in a shipped program`() {
        for mutation in LockMutation.allCases { #expect(!Optional(mutation).isOn(mutation)) }
    }
}
