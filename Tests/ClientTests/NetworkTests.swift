import ArgumentParser
import ControlAPI
import Testing

@testable import APIClient
@testable import Client
@testable import Submission
@testable import Workspace

/// Tests the parsing of port arguments, and the hint shown when a task lacks network access.
@Suite struct ClientNetworkTests {
    @Test(
        arguments: [
            ("8888", [8_888, 8_888]), ("16006:6006", [16_006, 6_006]), ("0:80", [0, 80]),
            ("127.0.0.1:8080:80/tcp", [8_080, 80]), ("65535", [65_535, 65_535]),
        ] as [(String, [UInt16])])
    func `a port is read as ssh and docker users write it`(text: String, ports: [UInt16]) throws {
        let mapping = try PortMapping(text)
        #expect([mapping.local, mapping.remote] == ports)
    }

    @Test(
        arguments: [
            ("80:81", nil, "127.0.0.1"), ("localhost:80:81", "127.0.0.1", "127.0.0.1"),
            ("0.0.0.0:80:81", "0.0.0.0", "0.0.0.0"), ("[::1]:80:81", "::1", "[::1]"),
        ] as [(String, String?, String)])
    func `only a named address opens a port`(text: String, address: String?, host: String) throws {
        let mapping = try PortMapping(text)
        #expect(mapping.address == address && mapping.url == "http://\(host):80")
    }

    @Test(arguments: [
        (["lab:80:80"], "an IP address"), ([":80:80"], "an IP address"), (["53/udp"], "only TCP"),
        (["0"], "expected"),
        (["65536"], "expected"), ([""], "expected"), (["80:"], "expected"), (["+80"], "expected"),
        (["1:2:3:4"], "expected"), (["80:1", "80:2"], "twice"),
        ((0...PortMapping.countMax).map { "\($0 + 1)" }, "too many"),
    ])
    func `a wrong port is refused with the cause`(texts: [String], cause: String) {
        let error = #expect(throws: InvalidInput.self) { try PortMapping.list(texts) }
        #expect(error?.cause.contains(cause) == true)
    }

    @Test(arguments: [
        ("jupyter lab", true), (".venv/bin/jupyter-notebook --port 1", true),
        ("uv run jupyter lab", true), ("jupyter lab --allow-root", false),
        ("jupyter nbconvert lab", false), ("echo jupyter lab", false),
        ("-u nobody jupyter lab", false), ("--image a jupyter lab", false),
    ])
    func `only a Jupyter server that would refuse to start gets its flag`(
        line: String, isAdded: Bool
    )
        throws
    {
        let spec = try RunCommand.parse(line.split(separator: " ").map(String.init)).request()
            .checkedSpec()
        #expect(JupyterServer.needsFlag(spec) == isAdded)
    }

    @Test(arguments: [
        ("socket.gaierror: [Errno -3] Temporary failure in name resolution", true),
        ("fatal: unable to access 'https://a.test/b/': Could not resolve host: a.test", true),
        ("wget: bad address 'a.test'", true), ("OSError: [Errno 101] Network is unreachable", true),
        ("java.net.UnknownHostException: a.test\n\tat Main.main", true),
        ("Error: getaddrinfo EAI_AGAIN a.test", true),
        ("curl: (7) Failed to connect to 10.1.2.3 port 80: Couldn't connect to server", true),
        ("curl: (7) Failed to connect to localhost port 80: Couldn't connect to server", false),
        ("ConnectionRefusedError: [Errno 111] Connection refused", false),
        ("read: Bad address", false), ("error: could not resolve dependencies", false), ("", false),
    ])
    func `only a failed lookup or connection suggests a network`(output: String, isSign: Bool) {
        #expect(NetworkHint.isSuggested(by: output) == isSign)
    }
}
