package import Vocabulary

/// Each can be repeated without harm.
package enum EnrollmentCommand: Hashable, Sendable {
    /// The first node enrolls itself. It has no effect afterwards.
    case begin(BrokerID, EnrolledNode, authority: String, JoinToken)
    case enroll(EnrolledNode, tokenID: String, secretHash: String)
    /// An enrolled node has a new address.
    case move(EnrolledNode)
    case setAuthority(String)
    case createToken(JoinToken)
    case revokeToken(String)

    private enum Kind: UInt64 { case begin = 1, enroll, move, setAuthority, createToken, revokeToken }

    func encode(to out: inout FieldWriter) {
        switch self {
        case .begin(let id, let node, let authority, let token):
            out.put(type: Kind.begin)
            out.put(id)
            node.encode(to: &out)
            out.put(authority)
            token.encode(to: &out)
        case .enroll(let node, let tokenID, let secretHash):
            out.put(type: Kind.enroll)
            node.encode(to: &out)
            out.put(tokenID)
            out.put(secretHash)
        case .move(let node):
            out.put(type: Kind.move)
            node.encode(to: &out)
        case .setAuthority(let fingerprint):
            out.put(type: Kind.setAuthority)
            out.put(fingerprint)
        case .createToken(let token):
            out.put(type: Kind.createToken)
            token.encode(to: &out)
        case .revokeToken(let id):
            out.put(type: Kind.revokeToken)
            out.put(id)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        switch try input.type(Kind.self) {
        case .begin:
            self = try .begin(
                input.broker(), EnrolledNode(from: &input), authority: input.string(), JoinToken(from: &input)
            )
        case .enroll:
            self = try .enroll(
                EnrolledNode(from: &input), tokenID: input.string(), secretHash: input.string())
        case .move: self = .move(try EnrolledNode(from: &input))
        case .setAuthority: self = .setAuthority(try input.string())
        case .createToken: self = .createToken(try JoinToken(from: &input))
        case .revokeToken: self = .revokeToken(try input.string())
        }
    }
}
