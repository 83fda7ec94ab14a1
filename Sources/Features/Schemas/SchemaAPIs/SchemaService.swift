package import BrokerRuntime
import Partitions
package import Replication
package import Requests
import Vocabulary

/// The parts of the registry that exist once per broker, on its first data loop.
package final class SchemaService {
    enum Message: SchemaMessage {
        case catchUp(LoopCallback<String?>)
        case write(SchemaWriter.Change)
    }

    private let follower: SchemaFollower
    private let writer: SchemaWriter

    package init?(
        loop: LoopEnvironment, writer: PartitionWriter, peers: PeerConnections, dispatcher: RequestDispatcher
    ) {
        guard loop.id == LoopID(0) else { return nil }
        follower = SchemaFollower(loop: loop, peers: peers, dispatcher: dispatcher)
        self.writer = SchemaWriter(loop: loop, writer: writer, follower: follower)
    }

    package func receive(_ message: any SchemaMessage) {
        switch message as? Message {
        case .catchUp(let callback): follower.catchUp(callback)
        case .write(let change): writer.add(change)
        case nil: invariantFailed("an unknown message for the schema registry")
        }
    }
}

extension LoopEnvironment {
    func post(toSchemas message: SchemaService.Message) { post(.data(.schemas(message), to: LoopID(0))) }

    /// Calls back once `SharedSchemas` has every change that was acknowledged before, or with the reason why not.
    package func catchUpSchemas(_ completion: @escaping (String?) -> Void) {
        post(toSchemas: .catchUp(LoopCallback(on: id, completion)))
    }
}
