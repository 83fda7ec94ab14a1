package import BrokerRuntime
package import Coordination
import MetadataLog
package import Quorum

/// How other threads reach the quorum loop's znodes. Copying the tree takes constant time.
package enum ZnodeAccess: LoopMessage {
    /// For the HTTP API, which reads the copy on its own thread.
    case znodes(@Sendable (Coordination) -> Void)
    /// For another loop, with the zxid.
    case copyZnodes(LoopCallback<(Coordination, Int64)>)
    /// For a restore. The callback receives why the step failed, or nil.
    case importZnodes(ImportStep, LoopCallback<String?>)

    package func run(on member: QuorumMember, turn: LoopTurn) {
        switch self {
        case .znodes(let receive): receive(member.state.coordination)
        case .copyZnodes(let callback):
            turn.emit(.post(callback.mail((member.state.coordination, member.state.zxid))))
        case .importZnodes(let step, let callback):
            member.importZnodes(step) { turn.emit(.post(callback.mail($0))) }
        }
    }
}
