package import ControlAPI

extension OpenEnum {
    /// Tests write a state as its word in JSON, and so check that word too.
    package init(stringLiteral name: String) { self.init(name) }
}

extension RunState: ExpressibleByStringLiteral {}
extension NodeState: ExpressibleByStringLiteral {}
extension ResultState: ExpressibleByStringLiteral {}
