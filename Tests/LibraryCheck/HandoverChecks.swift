import Needletail

/// What happens when one client gives way to another.
struct HandoverChecks {
    let cluster: ClientConfiguration
    let name: String

    /// A member that closes during its join must not get partitions, which would stall until its session ends.
    func closeDuringJoin() async throws {
        try await Admin(cluster).createTopic(name, partitions: 2)
        let producer = try Producer(cluster)
        var options = Consumer.Options()
        (options.groupProtocol, options.sessionTimeout) = (.classic, .seconds(300))
        let staying = try Consumer(cluster, topics: [name], group: name, options: options)
        try await producer.send(ProducerRecord(topic: name, value: [0]))
        // The held record keeps the rebalance open.
        _ = try await staying.read(1)
        let leaving = try Consumer(cluster, topics: [name], group: name, options: options)
        try await Task.sleep(for: .milliseconds(500))
        try await expect(ContinuousClock().measure { await leaving.close() } < .seconds(4), true)
        for index in 0..<2 {
            try await producer.send(ProducerRecord(topic: name, value: [1], partition: index))
        }
        try await expect(staying.read(2).map(\.value), [[1], [1]])
    }

    /// The older producer has run no transaction when its successor starts.
    func zombie() async throws {
        try await Admin(cluster).createTopic(name)
        var options = Producer.Options()
        options.transactionalID = name
        func write(_ producer: Producer) async throws {
            try await producer.withTransaction {
                _ = try await $0.send(ProducerRecord(topic: name, value: []))
            }
        }
        let old = try Producer(cluster, options: options)
        while !hasInputEnded() { try await Task.sleep(for: .milliseconds(10)) }
        let new = try Producer(cluster, options: options)
        try await write(new)
        try await expect((try? write(old)) == nil, true)
        for _ in 0..<2 { try await expect(.fenced) { try await write(old) } }
        try await write(new)
    }

    /// The successor starts only after the body of a closing leader has returned.
    func closeWhileLeading() async throws {
        let (old, new) = try (Coordination(cluster), Coordination(cluster))
        let (stream, log) = AsyncStream<String>.makeStream()
        var events = stream.makeAsyncIterator()
        async let _ = old.withLeadership(path: "/" + name) { _ in
            log.yield("started")
            try? await Task.sleep(for: .seconds(600))
            try await Task { try await Task.sleep(for: .milliseconds(300)) }.value
            log.yield("stopped")
        }
        try await expect(events.next(), "started")
        async let _ = old.close()
        try await new.withLeadership(path: "/" + name) { _ in _ = log.yield("succeeded") }
        try await expect(events.next(), "stopped")
    }
}
