package import ControlAPI

extension OpenEnum {
    /// Lets tests write a state as its JSON name, which also checks that name.
    package init(stringLiteral name: String) { self.init(name) }
}

extension RunState: ExpressibleByStringLiteral {}
extension NodeState: ExpressibleByStringLiteral {}
extension ResultState: ExpressibleByStringLiteral {}
