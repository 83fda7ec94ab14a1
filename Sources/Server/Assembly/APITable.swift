import AdminAPIs
import BrokerRuntime
import ClientAPIs
import ClusterAPIs
import GroupAPIs
import Partitions
import ProduceFetch
import Quorum
package import Requests
import SchemaAPIs
import SecurityAPIs
import ShareAPIs
import TransactionAPIs
import Upkeep

/// The APIs that a broker serves. To add one, write its handler and add one line here.
package enum APITable {
    /// Sorted by API key.
    package static let served: [ServedAPI] = entries.map(\.api).sorted { $0.key < $1.key }

    @_optimize(none)
    private static var entries: [Entry] {
        [
            .inPlace {
                ProduceHandler(
                    loop: $0.loop, connections: $0.connections, peers: $0.peers, writer: $0.writer,
                    verifier: $0.verifier)
            },
            .inPlace {
                FetchHandler(loop: $0.loop, connections: $0.connections, peers: $0.peers, writer: $0.writer)
            },
            .data { ListOffsetsHandler(loop: $0.loop, connections: $0.connections, writer: $0.writer) },
            .data { OffsetForLeaderEpochHandler(loop: $0.loop) },
            .data { DescribeProducersHandler(loop: $0.loop) },

            .data { ApiVersionsHandler(loop: $0.loop, connections: $0.connections, apis: served) },
            .data { SaslHandshakeHandler(connections: $0.connections) },
            .data { SaslAuthenticateHandler(connections: $0.connections) },
            .data { MetadataHandler(loop: $0.loop) },
            .data { FindCoordinatorHandler(loop: $0.loop) },
            .data { DescribeClusterHandler(loop: $0.loop) },
            .data { DescribeConfigsHandler(loop: $0.loop) },
            .data { DescribeTopicPartitionsHandler(loop: $0.loop) },
            .data { ListConfigResourcesHandler(loop: $0.loop) },

            .data { GetTelemetrySubscriptionsHandler(loop: $0.loop, sessions: $0.telemetry) },
            .data { PushTelemetryHandler(loop: $0.loop, sessions: $0.telemetry) },
            .data { ListClientsHandler(loop: $0.loop, connections: $0.connections) },

            .data { JoinGroupHandler(groups: $0.groups) },
            .data { SyncGroupHandler(groups: $0.groups) },
            .data { HeartbeatHandler(groups: $0.groups) },
            .data { LeaveGroupHandler(groups: $0.groups) },
            .data { ConsumerGroupHeartbeatHandler(groups: $0.groups) },
            .data { OffsetCommitHandler(groups: $0.groups) },
            .data { OffsetFetchHandler(groups: $0.groups) },
            .data { OffsetDeleteHandler(groups: $0.groups) },
            .data { TxnOffsetCommitHandler(groups: $0.groups, verifier: $0.verifier) },
            .data { DescribeGroupsHandler(groups: $0.groups) },
            .data { ConsumerGroupDescribeHandler(groups: $0.groups) },
            .data { StreamsGroupHeartbeatHandler(groups: $0.groups, dispatcher: $0.dispatcher) },
            .data { StreamsGroupDescribeHandler(groups: $0.groups) },
            .data { ListGroupsHandler(groups: $0.groups) },
            .data { DeleteGroupsHandler(groups: $0.groups, shares: $0.shareGroups) },

            .data { ShareGroupHeartbeatHandler(groups: $0.groups, shares: $0.shareGroups) },
            .data { ShareGroupDescribeHandler(groups: $0.groups, shares: $0.shareGroups) },
            .data { DescribeShareGroupOffsetsHandler(loop: $0.loop, shares: $0.shareGroups) },
            .data { AlterShareGroupOffsetsHandler(loop: $0.loop, shares: $0.shareGroups) },
            .data { DeleteShareGroupOffsetsHandler(loop: $0.loop, shares: $0.shareGroups) },
            .data { ShareFetchHandler(requests: $0.shareRequests) },
            .data { ShareAcknowledgeHandler(requests: $0.shareRequests) },
            .data { ReadShareStateHandler(coordinator: $0.shareState) },
            .data { WriteShareStateHandler(coordinator: $0.shareState) },
            .data { AlterShareStateHandler(coordinator: $0.shareState) },
            .data { DescribeShareStateHandler(coordinator: $0.shareState) },
            .data { ListShareStartOffsetsHandler(coordinator: $0.shareState) },

            .data { InitProducerIdHandler(loop: $0.loop, transactions: $0.transactions) },
            .data { AddPartitionsToTxnHandler(transactions: $0.transactions) },
            .data { AddOffsetsToTxnHandler(loop: $0.loop, transactions: $0.transactions) },
            .data { EndTxnHandler(transactions: $0.transactions) },
            .data { WriteTxnMarkersHandler(loop: $0.loop, writer: $0.writer, offsets: $0.groups) },
            .data { DescribeTransactionsHandler(transactions: $0.transactions) },
            .data { ListTransactionsHandler(loop: $0.loop, transactions: $0.transactions) },

            .data { SchemaRegistryHandler(loop: $0.loop, connections: $0.connections, peers: $0.peers) },
            .data { ReadSchemaLogHandler(loop: $0.loop) },

            .control { CreateTopicsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DeleteTopicsHandler(loop: $0.loop, controller: $0.controller) },
            .control { CreatePartitionsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DeleteRecordsHandler(deleter: $0.deleter) },
            .control { AlterConfigsHandler(loop: $0.loop, controller: $0.controller) },
            .control { IncrementalAlterConfigsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeLogDirsHandler(inventory: $0.inventory) },
            .control { AlterReplicaLogDirsHandler(mover: $0.mover) },
            .control { AlterPartitionReassignmentsHandler(controller: $0.controller) },
            .control { ListPartitionReassignmentsHandler(loop: $0.loop) },
            .control { ElectLeadersHandler(loop: $0.loop, controller: $0.controller) },
            .control { UnregisterBrokerHandler(loop: $0.loop, controller: $0.controller) },
            .control { RestoreClusterHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeRestorePointsHandler(loop: $0.loop) },
            .control { ReadRestorePointHandler(loop: $0.loop) },
            .control { UpdateFeaturesHandler(controller: $0.controller) },

            .control { DescribeAclsHandler(loop: $0.loop) },
            .control { CreateAclsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DeleteAclsHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeClientQuotasHandler(loop: $0.loop) },
            .control { AlterClientQuotasHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeUserScramCredentialsHandler(loop: $0.loop) },
            .control { AlterUserScramCredentialsHandler(loop: $0.loop, controller: $0.controller) },
            .control { CreateDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },
            .control { RenewDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },
            .control { ExpireDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeDelegationTokenHandler(loop: $0.loop, controller: $0.controller) },

            .quorum { DescribeQuorumHandler(quorum: $0) },
            .quorum { AddRaftVoterHandler(quorum: $0) },
            .quorum { RemoveRaftVoterHandler(quorum: $0) },
        ]
    }

    static func register(in services: DataServices) { for entry in entries { entry.onDataLoop(services) } }

    static func handlers(for services: ControlServices) -> LocalHandlers {
        let handlers = LocalHandlers(responder: Responder(turn: services.loop.turn, catalogues: .all))
        for entry in entries { entry.onControlLoop?(services, handlers) }
        return handlers
    }

    static func handlers(for member: QuorumMember, turn: LoopTurn) -> LocalHandlers {
        let handlers = LocalHandlers(responder: Responder(turn: turn, catalogues: .all))
        for entry in entries { entry.onQuorumLoop?(member, handlers) }
        return handlers
    }
}

/// An API, and the loop that executes it. Every data loop receives and routes it.
private struct Entry {
    let api: ServedAPI
    let onDataLoop: (DataServices) -> Void
    var onControlLoop: ((ControlServices, LocalHandlers) -> Void)?
    var onQuorumLoop: ((QuorumMember, LocalHandlers) -> Void)?

    static func inPlace<Handler: InPlaceHandler>(_ make: @escaping (DataServices) -> Handler) -> Entry {
        Entry(api: ServedAPI(inPlace: Handler.self)) { $0.dispatcher.register(inPlace: make($0)) }
    }

    static func data<Handler: APIHandler>(_ make: @escaping (DataServices) -> Handler) -> Entry {
        Entry(api: ServedAPI(Handler.self)) { $0.dispatcher.register(make($0)) }
    }

    static func control<Handler: APIHandler>(_ make: @escaping (ControlServices) -> Handler) -> Entry {
        var entry = Entry(api: ServedAPI(Handler.self)) { $0.dispatcher.register(Handler.self, on: .control) }
        entry.onControlLoop = { $1.register(make($0)) }
        return entry
    }

    static func quorum<Handler: APIHandler>(_ make: @escaping (QuorumMember) -> Handler) -> Entry {
        var entry = Entry(api: ServedAPI(Handler.self)) { $0.dispatcher.register(Handler.self, on: .quorum) }
        entry.onQuorumLoop = { $1.register(make($0)) }
        return entry
    }
}
