import BrokerRuntime
import ClientAPIs
import CoordinatorRuntime
import GroupAPIs
import Replication
import Requests
import SchemaAPIs
import ShareAPIs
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
    let monitor: DataLoopMonitor
    let verifier: TransactionVerifier
    let groups: GroupCoordinator
    let transactions: TransactionCoordinator
    let shareState: ShareCoordinator
    let shareGroups: ShareGroupAdmin
    let sharePartitions: SharePartitions
    let shareRequests: ShareRequests
    let schemas: SchemaService?
    let telemetry: TelemetrySessions

    @_optimize(none)
    init(loop: LoopEnvironment, seed: UInt64) {
        self.loop = loop
        connections = ClientConnections(loop: loop)
        peers = PeerConnections(loop: loop, seed: seed)
        dispatcher = RequestDispatcher(loop: loop, connections: connections, peers: peers)
        reader = RequestReader(loop: loop, connections: connections, dispatcher: dispatcher)
        writer = PartitionWriter(loop: loop)
        fetcher = ReplicaFetcher(loop: loop, writer: writer, peers: peers)
        monitor = DataLoopMonitor(loop: loop, connections: connections, peers: peers, writer: writer)
        verifier = TransactionVerifier(loop: loop, peers: peers, dispatcher: dispatcher)
        groups = GroupCoordinator(loop: loop, writer: writer, peers: peers)
        transactions = TransactionCoordinator(
            loop: loop, writer: writer, peers: peers, dispatcher: dispatcher)
        let stateClient = ShareStateClient(loop: loop, peers: peers, dispatcher: dispatcher)
        shareState = ShareCoordinator(loop: loop, writer: writer, peers: peers)
        shareGroups = ShareGroupAdmin(loop: loop, groups: groups, client: stateClient)
        sharePartitions = SharePartitions(loop: loop, writer: writer, peers: peers, client: stateClient)
        shareRequests = ShareRequests(
            loop: loop, connections: connections, peers: peers, partitions: sharePartitions)
        schemas = SchemaService(loop: loop, writer: writer, peers: peers, dispatcher: dispatcher)
        telemetry = TelemetrySessions(loop: loop, connections: connections)
        APITable.register(in: self)
    }
}
