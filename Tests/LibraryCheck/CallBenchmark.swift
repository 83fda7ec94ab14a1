import Needletail

/// The library's side of `bench/run library-costs`. It prints each call's name and microseconds.
/// The arguments are the ZooKeeper addresses, and a group that has offsets of the topic `orders`.
struct CallBenchmark {
    private let cluster: ClientConfiguration
    private let zooKeeper: ClientConfiguration
    private let group: String

    init(_ cluster: ClientConfiguration, _ arguments: [String]) {
        self.cluster = cluster
        zooKeeper = ClientConfiguration(servers: arguments[0])
        group = arguments[1]
    }

    func run() async throws {
        let admin = try Admin(cluster)
        try await time("Admin.createTopic") { try await admin.createTopic("scratch", partitions: 6) }
        try await administer(admin)
        try await produce()
        try await consume()
        try await work()
        try await coordinate()
        try await time("Admin.deleteGroup") { try await admin.deleteGroup("scratch") }
        try await time("Admin.deleteTopic") { try await admin.deleteTopic("scratch") }
        await admin.close()
    }

    private func time<Value>(_ name: String, _ call: () async throws -> Value) async throws {
        let elapsed: Duration = try await ContinuousClock().measure { _ = try await call() }
        print(name, Int(elapsed / .microseconds(1)))
    }

    private func administer(_ admin: Admin) async throws {
        try await time("Admin.topics") { try await admin.topics() }
        try await time("Admin.partitions") { try await admin.partitions(of: "orders") }
        try await time("Admin.increasePartitions") {
            try await admin.increasePartitions(of: "scratch", to: 12)
        }
        try await time("Admin.configs") { try await admin.configs(ofTopic: "orders") }
        try await time("Admin.alterConfigs") {
            try await admin.alterConfigs(ofTopic: "scratch", set: ["max.message.bytes": "2000000"])
        }
        try await time("Admin.groups") { try await admin.groups() }
        try await time("Admin.committedOffsets") { try await admin.committedOffsets(ofGroup: group) }
        try await time("Admin.lag") { try await admin.lag(ofGroup: group, in: "orders") }
        try await time("Admin.resetOffsets") {
            try await admin.resetOffsets(ofGroup: group, in: "orders", to: .earliest)
        }
    }

    private func produce() async throws {
        let record = ProducerRecord(topic: "scratch", value: "value")
        let producer = try Producer(cluster)
        try await time("Producer.send(first)") { try await producer.send(record) }
        try await time("Producer.send") { try await producer.send(record) }
        try await producer.submit(record)
        try await time("Producer.flush") { try await producer.flush() }
        try await time("Producer.close") { try await producer.close() }
        var options = Producer.Options()
        options.transactionalID = "scratch"
        let transactional = try Producer(cluster, options: options)
        for name in ["Producer.withTransaction(first)", "Producer.withTransaction"] {
            try await time(name) { try await transactional.withTransaction { try await $0.send(record) } }
        }
        try await transactional.close()
    }

    private func consume() async throws {
        let consumer = try Consumer(cluster, topics: ["orders"], group: "scratch")
        try await time("Consumer.poll(first)") { try await consumer.poll(maximumCount: 1) }
        try await time("Consumer.poll") { try await consumer.poll(maximumCount: 100) }
        try await time("Consumer.commit") { try await consumer.commit() }
        try await time("Consumer.close") { await consumer.close() }
    }

    private func work() async throws {
        let queue = try Queue(cluster, topic: "jobs")
        try await time("Queue.enqueue(first)") { try await queue.enqueue("task") }
        try await time("Queue.enqueue") { try await queue.enqueue("task") }
        try await time("Queue.work(first)") { try await queue.work { _ in queue.shutDownGracefully() } }
        await queue.close()
    }

    private func coordinate() async throws {
        let znodes = try Coordination(zooKeeper)
        try await time("Coordination.create(first)") { try await znodes.create("/scratch") }
        try await time("Coordination.set") { try await znodes.set("/scratch", data: [1]) }
        try await time("Coordination.get") { try await znodes.get("/scratch") }
        try await time("Coordination.delete") { try await znodes.delete("/scratch") }
        try await time("Coordination.children") { try await znodes.children(of: "/app") }
        try await time("Coordination.withLeadership") {
            try await znodes.withLeadership(path: "/master") { _ in }
        }
        try await time("Coordination.withRegistration") {
            try await znodes.withRegistration(path: "/member") {}
        }
        try await time("Coordination.close") { await znodes.close() }
    }
}
