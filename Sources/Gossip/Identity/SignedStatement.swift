import Model

/// An alive, leave or suspect message: signed by one member, and valid in one cluster.
protocol SignedStatement {
    /// The member whose key must have signed the statement.
    var author: NodeID { get }
    var signature: [UInt8] { get set }
    /// The bytes that are signed.
    func statement(in cluster: ClusterID) -> [UInt8]
}

extension SignedStatement {
    /// A copy with this key's signature.
    func signed(by key: NodeKey, in cluster: ClusterID) -> Self {
        var copy = self
        copy.signature = key.sign(statement(in: cluster))
        return copy
    }
}

extension AliveStatement: SignedStatement {
    var author: NodeID { subject }
}

extension LeaveStatement: SignedStatement {
    var author: NodeID { subject }
}

extension SuspectStatement: SignedStatement {
    var author: NodeID { accuser }
}
