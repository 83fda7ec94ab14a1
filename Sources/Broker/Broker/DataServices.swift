import GroupAPIs
import Loops
import Replication
import Requests
import TransactionAPIs

/// The parts of one data loop. Each depends only on those before it. `APITable` gives each handler those that
/// it needs.
final class DataServices {
    let loop: LoopEnvironment
    let connections: ClientConnections
    let peers: PeerConnections
    let dispatcher: RequestDispatcher
    let reader: RequestReader
    let writer: PartitionWriter
    let fetcher: ReplicaFetcher
    let verifier: TransactionVerifier
    let groups: GroupCoordinator
    let transactions: TransactionCoordinator

    @_optimize(none)
    init(loop: LoopEnvironment, seed: UInt64) {
        self.loop = loop
        connections = ClientConnections(loop: loop)
        peers = PeerConnections(loop: loop, seed: seed)
        dispatcher = RequestDispatcher(loop: loop, connections: connections, peers: peers)
        reader = RequestReader(loop: loop, connections: connections, dispatcher: dispatcher)
        writer = PartitionWriter(loop: loop)
        fetcher = ReplicaFetcher(loop: loop, writer: writer, peers: peers)
        verifier = TransactionVerifier(loop: loop, peers: peers, dispatcher: dispatcher)
        groups = GroupCoordinator(loop: loop, writer: writer, peers: peers)
        transactions = TransactionCoordinator(
            loop: loop, writer: writer, peers: peers, dispatcher: dispatcher)
        APITable.register(in: self)
    }
}
