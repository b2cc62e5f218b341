import Testing

@testable import Client

struct ServerErrorTests {
    @Test func `release 0.3.0 refuses a new field with a subcode`() {
        func refusal(of field: String) -> ServerError {
            ServerError(
                status: 400, code: "bad_request",
                message: "unknown field spec.\(field); see /openapi.json", subcode: "unknown_field")
        }
        #expect(refusal(of: "local_paths").lacksLocalPaths)
        #expect(refusal(of: "delete").lacksDelete)
        #expect(!refusal(of: "delete").lacksLocalPaths)
    }
}
