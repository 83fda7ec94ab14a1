import Needletail
import NeedletailLifecycle
import ServiceLifecycle
import UnixSignals

// docs/use/swift-library.md quotes these functions.

func produceAndConsume(_ cluster: ClientConfiguration) async throws {
    try await Admin(cluster).createTopic("orders", partitions: 3)

    let producer = try Producer(cluster)
    for number in 1...100 {
        try await producer.submit(ProducerRecord(topic: "orders", value: "order \(number)"))
    }
    try await producer.close()

    let consumer = try Consumer(cluster, topics: ["orders"], group: "billing")
    var count = 0
    try await consumer.run { record in
        print(record.partition, record.offset, record.valueString ?? "")
        count += 1
        if count == 100 { consumer.shutDownGracefully() }
    }
}

func serve(_ cluster: ClientConfiguration) async throws {
    let (producer, queue) = try (Producer(cluster), Queue(cluster, topic: "emails"))
    let consumer = try Consumer(cluster, topics: ["signups"], group: "welcome")
    let reader = consumer.service { try await queue.enqueue($0.value ?? []) }
    let worker = queue.service(concurrency: 4) { task in
        print("sending", task.record.valueString ?? "")
        try await Task.sleep(for: .seconds(1))
        try await producer.send(ProducerRecord(topic: "sent", value: task.record.value))
    }
    let services: [any Service] = [producer, worker, reader]
    try await ServiceGroup(services: services, gracefulShutdownSignals: [.sigterm], logger: cluster.logger)
        .run()
}

func copyExactlyOnce(_ cluster: ClientConfiguration, instance: String) async throws {
    var (reading, writing) = (Consumer.Options(), Producer.Options())
    reading.commitsAutomatically = false
    writing.transactionalID = instance
    let consumer = try Consumer(cluster, topics: ["orders"], group: "invoicing", options: reading)
    let producer = try Producer(cluster, options: writing)
    while true {
        let orders = try await consumer.poll()
        do {
            try await producer.withTransaction(consuming: consumer) { transaction in
                for order in orders {
                    try await transaction.submit(ProducerRecord(topic: "invoices", value: order.value))
                }
            }
        } catch let error as NeedletailError where [.conflict, .unavailable].contains(error.kind) {
            print("retrying: \(error)")
        }
    }
}

func runWorker(_ cluster: ClientConfiguration, znodes: ClientConfiguration) async throws {
    let queue = try Queue(cluster, topic: "reports")
    let coordination = try Coordination(znodes)
    while true {
        do {
            try await withThrowingTaskGroup { group in
                let (elected, election) = AsyncStream<Void>.makeStream()
                group.addTask {
                    try await coordination.withLeadership(path: "/reports/master") { leadership in
                        election.finish()
                        for number in 1... {
                            try await queue.enqueue("report \(leadership.term).\(number)")
                            try await Task.sleep(for: .milliseconds(100))
                        }
                    }
                }
                group.addTask { try await work(on: queue, until: elected) }
                for try await _ in group {}
            }
        } catch let error as NeedletailError where [.fenced, .unavailable].contains(error.kind) {
            print("no longer the master: \(error)")
        }
    }
}

func work(on queue: Queue, until elected: AsyncStream<Void>) async throws {
    try await withThrowingTaskGroup { group in
        group.addTask {
            try await queue.work(concurrency: 4) { task in
                print("built", task.record.valueString ?? "")
            }
        }
        group.addTask {
            for await _ in elected {}
            print("stopped working")
        }
        try await group.next()
        group.cancelAll()
    }
}
