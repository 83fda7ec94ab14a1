import Needletail

// docs/swift-library.md quotes these functions.

func produceAndConsume(_ cluster: ClientConfiguration) async throws {
    try await Admin(cluster).createTopic("orders", partitions: 3)

    let producer = try Producer(cluster)
    for number in 1...100 {
        try await producer.submit(ProducerRecord(topic: "orders", value: Array("order \(number)".utf8)))
    }
    try await producer.close()

    let consumer = try Consumer(cluster, topics: ["orders"], group: "billing")
    for try await record in consumer.prefix(100) {
        print(record.partition, record.offset, String(decoding: record.value ?? [], as: UTF8.self))
    }
    try await consumer.commit()
    await consumer.close()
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
                            try await queue.enqueue(Array("report \(leadership.term).\(number)".utf8))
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
                print("built", String(decoding: task.record.value ?? [], as: UTF8.self))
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
