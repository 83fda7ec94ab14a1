import Configuration
import Coordination
import HashTreeCollections
import Metadata
import MetadataLog
import Peers
import Quorum
import Vocabulary
import ZooKeeper

/// ZooKeeper's `reconfig`: behind its switch, one voter at a time. What is judged, and in which order, is
/// ZooKeeper's: first whether the request makes sense, then whether the caller may write `/zookeeper/config`.
extension ZnodeServer {
    func reconfigure(_ change: ReconfigRequest, _ request: ZooKeeperRequest, xid: Int32, _ client: ZooKeeperConnection) {
        do throws(CoordinationError) {
            guard quorum.config[ZnodeProperties.reconfigEnabled] else { throw .reconfigDisabled }
            let config = QuorumConfig(of: quorum.state.coordination)
            guard change.configID == -1 || change.configID == config.version else { throw .badVersion }
            let wish = try Reconfiguration(change)
            guard quorum.state.coordination.mayWrite(QuorumConfig.path, client.identities) else { throw .noAuth }
            let observers = QuorumQuestion.nameObservers(wish.observers(of: config.observers))
            if let change = try quorum.voterChange(removing: wish.removes, adding: wish.participants) {
                askLeader(.quorum(change), then: .quorum(observers), request, xid: xid, client)
            } else {
                askLeader(.quorum(observers), request, xid: xid, client)
            }
        } catch {
            take(request, xid: xid, isAsked: false, client, reply: .failure(ResultCode(error)))
        }
    }

    func reconfigured(_ reply: QuorumReply) -> ZooKeeperReply {
        switch reply {
        case .done:
            let (data, stat) =
                (try? quorum.state.coordination.data(QuorumConfig.path, for: [.superuser])) ?? (nil, nil) as ([UInt8]?, ZnodeStat?)
            return .data(data, stat.map { ZooKeeperStat($0) } ?? ZooKeeperStat())
        case .refused(.requestTimedOut, _): return .failure(.reconfigInProgress)
        case .refused(.notController, _): return .failure(.newConfigNoQuorum)
        case .refused, .described: return .failure(.badArguments)
        }
    }
}
