package import BrokerCore
package import BrokerRuntime
package import Configuration
import CoordinatorRuntime
import Replicas
import Requests
import Transactions
package import Vocabulary

/// Producer ids and the transaction coordinator.
package struct TransactionsFeature: Feature {
    package static var properties: [ConfigDefinition] { TransactionProperties.all }

    package static var apis: [API] {
        [
            .data { InitProducerIdHandler(loop: $0.loop, transactions: $0.part()) },
            .data { AddPartitionsToTxnHandler(transactions: $0.part()) },
            .data { AddOffsetsToTxnHandler(loop: $0.loop, transactions: $0.part()) },
            .data { EndTxnHandler(transactions: $0.part()) },
            .data { WriteTxnMarkersHandler(loop: $0.loop, writer: $0.writer, offsets: $0.part()) },
            .data { DescribeTransactionsHandler(transactions: $0.part()) },
            .data { ListTransactionsHandler(loop: $0.loop, transactions: $0.part()) },
        ]
    }

    /// Limited per broker, and shared by the shards of all loops.
    let memory: MemoryAccount
    let counts: PerLoop<(ids: Int, open: Int)> = PerLoop()
    let committed: SharedCounter = SharedCounter()
    let aborted: SharedCounter = SharedCounter()
    let timedOut: SharedCounter = SharedCounter()

    package init(broker: Broker) {
        memory = MemoryAccount(limit: broker.config.memoryBudget[.transactions])
        broker.memory.add(
            .transactions, memory,
            (
                "new transactional ids",
                "Reuse the ids, or raise memory.budget.bytes. Those that are idle for an hour make room."
            ))
    }

    package func start(on services: DataServices) {
        let registry = services.loop.registry
        let coordinator = registry.add(
            TransactionCoordinator(
                loop: services.loop, writer: services.writer, peers: services.peers,
                dispatcher: services.dispatcher, feature: self))
        coordinator.runtime.start()
        registry.mailboxes.open(ProducerIDBlock.self) { coordinator.producerIDsAllocated($0.ids) }
        registry.mailboxes.open(CommitHold.Request.self) { coordinator.commitHold.handle($0) }
    }

    package func start(on services: ControlServices) {
        let allocator = ProducerIDAllocator(loop: services.loop, controller: services.controller)
        services.loop.registry.mailboxes.open(ProducerIDRequest.self, receive: allocator.handle)
    }

    package func addMetrics(to page: inout MetricsPage, now: Moment) {
        let counts = counts.all
        page.gauge(
            "broker_transactional_ids", "Transactional ids that this broker coordinates.",
            counts.reduce(0) { $0 + $1.ids })
        page.gauge(
            "broker_transactions_open", "Open transactions that this broker coordinates.",
            counts.reduce(0) { $0 + $1.open })
        page.counter(
            "broker_transactions_committed_total", "Transactions committed by this coordinator.",
            committed.value)
        page.counter(
            "broker_transactions_aborted_total", "Transactions aborted by this coordinator.", aborted.value)
        page.counter(
            "broker_transactions_timed_out_total",
            "Transactions aborted for exceeding transaction.timeout.ms.", timedOut.value)
    }
}
