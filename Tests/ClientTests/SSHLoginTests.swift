import ControlAPI
import Foundation
import Testing

@testable import APIClient
@testable import Setup

/// When the client retries an ssh login; the error texts are those of OpenSSH 9.2.
@Suite struct SSHLoginTests {
    private static let hangUp = "kex_exchange_identification: Connection closed by remote host\r\n"
    private static let proxyEnd = hangUp + "Connection closed by UNKNOWN port 65535\r\n"
    private static let denial = "a@gate: Permission denied (password).\r\n"

    @Test(
        arguments: [
            (hangUp, 5, nil), ("\(hangUp)\(proxyEnd)", 5, nil), (proxyEnd, 2, nil),
            ("Permission denied, please try again.\r\n\(proxyEnd)", 2, nil),
            (denial, 0, false), ("\(denial)\(proxyEnd)", 0, true),
            ("\(Askpass.mark) Password:\n\(proxyEnd)", 0, true),
            ("Host key verification failed.\r\n\(proxyEnd)", 0, true),
            (
                "Received disconnect from UNKNOWN port 65535:2: Too many authentication failures",
                0, false
            ),
        ] as [(String, Int, Bool?)])
    func `only a busy sshd is tried again at once`(said: String, retries: Int, isByGateway: Bool?)
        throws
    {
        var failure = SSHFailure(host: try SSHHost("a"), code: 255, said: said)
        #expect(failure.retriesMax == retries && failure.refusal?.isByGateway == isByGateway)
        failure.mayHaveAsked = true
        #expect(failure.retriesMax == 0)
    }

    @Test func `a jump host's refusal pauses all hosts behind it, for longer each time`() throws {
        var logins = RefusedLogins { $0.host == "near" ? nil : .jump("gate") }
        let (hosts, near) = (try ["a", "b"].map { try SSHHost($0) }, try SSHHost("near"))
        let (start, said) = (ContinuousClock.now, Self.denial + Self.proxyEnd)
        var tries: [Int] = []
        for second in 0..<1_800 {
            let now = start + .seconds(second)
            for host in hosts where logins.obstacle(to: host, mayAsk: false, at: now) == nil {
                tries.append(second)
                logins.note(SSHFailure(host: host, code: 255, said: said), couldAsk: false, at: now)
            }
        }
        #expect(tries == [0, 25, 125, 525, 1_125, 1_725])
        #expect(logins.obstacle(to: near, mayAsk: false, at: start) == nil)
        #expect(logins.obstacle(to: hosts[1], mayAsk: true, at: start) == nil)
        logins.noteLogin(to: hosts[1])
        #expect(logins.obstacle(to: hosts[0], mayAsk: false, at: start) == nil)
    }

    @Test func `a slow step of a host says what it waits for, and then every half minute`() {
        let start = ContinuousClock.now
        var notice = WaitNotice(for: "it", at: start)
        let lines = (0...65).compactMap { notice.line(at: start + .seconds($0)) }
        #expect(lines == [5, 35, 65].map { "waiting for it (\($0) s)" })
    }
}
