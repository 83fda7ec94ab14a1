import Needletail

struct RecordChecks {
    let cluster: ClientConfiguration
    let topic: String

    private var first: Partition { Partition(topic: topic, index: 0) }

    private func record(_ number: UInt8) -> ProducerRecord {
        ProducerRecord(topic: topic, value: [number], partition: 0)
    }

    private func create(with count: UInt8 = 0, partitions: Int = 1) async throws -> (Admin, Producer) {
        let (admin, producer) = try (Admin(cluster), Producer(cluster))
        try await admin.createTopic(topic, partitions: partitions)
        for number in 0..<count { try await producer.submit(record(number)) }
        try await producer.flush()
        return (admin, producer)
    }

    func admin() async throws {
        let (admin, _) = try await create(with: 10)
        try await expect(.alreadyExists) { try await admin.createTopic(topic) }
        try await expect(.notFound) { try await admin.partitions(of: "missing") }
        try await expect(.invalidArgument) {
            try await admin.deleteGroup(String(repeating: "g", count: 40_000))
        }
        try await expect(admin.partitions(of: topic).map(\.offsets), [0..<10])
        try await admin.alterConfigs(ofTopic: topic, set: ["retention.ms": "9000000"])
        try await admin.resetOffsets(ofGroup: topic, in: topic, to: .offset(4))
        try await expect(admin.lag(ofGroup: topic, in: topic), [first: 6])
        try await expect(admin.groups().contains(topic), true)
        try await admin.deleteGroup(topic)
        try await admin.increasePartitions(of: topic, to: 2)
        while try await admin.partitions(of: topic).count < 2 {}
        try await expect(admin.configs(ofTopic: topic)["retention.ms"], "9000000")
        try await expect(admin.topics().contains(topic), true)
        try await admin.deleteTopic(topic)
        while try await admin.topics().contains(topic) {}
        await admin.close()
        try await expect(.closed) { try await admin.topics() }
    }

    func codecs() async throws {
        _ = try await create()
        let headers = [RecordHeader(name: "h", value: nil), RecordHeader(name: "h", value: [1])]
        for (index, codec) in [Producer.Compression.uncompressed, .gzip, .snappy, .lz4, .zstd].enumerated() {
            var options = Producer.Options()
            (options.compression, options.bufferBytes) = (codec, 8192)
            let producer = try Producer(cluster, options: options)
            for number in 0..<499 {
                try await producer.submit(ProducerRecord(topic: topic, value: Array("\(number)".utf8)))
            }
            try await expect(
                producer.send(ProducerRecord(topic: topic, key: [], value: nil, headers: headers)).offset,
                Int64(500 * index + 499))
        }
        let records = try await Consumer(cluster, topics: [topic]).read(2500)
        try expect(records.map(\.value), (0..<2500).map { $0 % 500 == 499 ? nil : Array("\($0 % 500)".utf8) })
        try expect(records[499].headers, headers)
        try expect(records[499].key, [])
    }

    func failures() async throws {
        var options = Producer.Options()
        options.deliveryTimeout = .milliseconds(500)
        let ((_, producer), hasty) = try await (create(), Producer(cluster, options: options))
        try await producer.submit(ProducerRecord(topic: topic, value: [UInt8](repeating: 0, count: 2 << 20)))
        try await expect(.refused) { try await producer.flush() }
        try await expect(.notFound) {
            try await producer.send(ProducerRecord(topic: topic, value: [], partition: 7))
        }
        try await expect(producer.send(record(1)).offset, 0)
        try await producer.close()
        try await expect(.closed) { try await producer.submit(record(2)) }
        try await expect(.invalidArgument) { try await hasty.withTransaction { _ in } }
        try await hasty.submit(ProducerRecord(topic: "missing", value: []))
        try await expect((try? hasty.close()) == nil, true)
    }

    /// No broker runs.
    func outage() async throws {
        var options = Producer.Options()
        (options.bufferBytes, options.deliveryTimeout) = (4096, .seconds(600))
        let producer = try Producer(cluster, options: options)
        try await expectCancellation { for _ in 0..<1000 { try await producer.submit(record(0)) } }
        try await expectCancellation { _ = try await Consumer(cluster, topics: [topic], group: topic).poll() }
        try await expectCancellation { _ = try await Admin(cluster).topics() }
        try await expectCancellation { try await Coordination(cluster).withLeadership(path: "/a") { _ in } }
        try await expect(.closed) { try await expectCancellation { try await producer.close() } }
    }

    func positions() async throws {
        let (_, producer) = try await create(with: 10, partitions: 2)
        let consumer = try Consumer(cluster, topics: [topic])
        try consumer.seek(first, to: .offset(3))
        try await expect(consumer.read(2).map(\.offset), [3, 4])
        try consumer.markProcessed()
        consumer.pause([first])
        try await producer.send(ProducerRecord(topic: topic, value: [99], partition: 1))
        try await expect(consumer.poll().map(\.value), [[99]])
        try await expect(consumer.poll(timeout: .milliseconds(200)).count, 0)
        consumer.resume([first])
        try await expect(consumer.read(1).map(\.offset), [5])
        try consumer.seek(first, to: .offset(500))
        try await expect(.notFound) { try await consumer.poll() }
        try consumer.seek(first, to: .timestamp(1))
        try await expect(consumer.read(1).map(\.offset), [0])
        await consumer.close()
        try await expect(consumer.read(1).count, 0)
    }

    func seeks() async throws {
        let (admin, _) = try await create(with: 30, partitions: 2)
        let consumer = try Consumer(cluster, topics: [topic], group: topic)
        _ = try await consumer.read(1)
        // Until the consumer has returned to long polls, each of which would cost 0.5 s below.
        try await Task.sleep(for: .milliseconds(2100))
        let start = ContinuousClock.now
        for offset: Int64 in 1...20 {
            consumer.pause([first])
            try await Task.sleep(for: .milliseconds(5))
            consumer.resume([first])
            try await expect(consumer.read(1).map(\.offset), [offset])
        }
        try expect(start.duration(to: .now) < .seconds(7), true)
        try consumer.seek(first, to: .latest)
        try await consumer.commit()
        try await expect(admin.committedOffsets(ofGroup: topic)[first], 30)
    }

    func commits() async throws {
        let (admin, _) = try await create(with: 10)
        for (group, groupProtocol) in [("new", Consumer.GroupProtocol.consumer), ("old", .classic)] {
            var options = Consumer.Options()
            options.groupProtocol = groupProtocol
            let leaving = try Consumer(cluster, topics: [topic], group: group, options: options)
            _ = try await leaving.read(4)
            await leaving.close()
            try await expect(admin.committedOffsets(ofGroup: group), [first: 3])
            try await expect(.closed) { try await leaving.commit() }

            options.processingTimeout = .seconds(2)
            let slow = try Consumer(cluster, topics: [topic], group: group, options: options)
            try await expect(slow.read(2).map(\.offset), [3, 4])
            while !slow.assignment.isEmpty { try await Task.sleep(for: .milliseconds(50)) }
            try await expect(slow.read(1).map(\.offset), [5])
            try await slow.commit()
            await slow.close()
            try await expect(admin.committedOffsets(ofGroup: group), [first: 6])
        }
    }

    func transactions() async throws {
        let (admin, _) = try await create(with: 2)
        var (reading, writing) = (Consumer.Options(), Producer.Options())
        (reading.commitsAutomatically, writing.transactionalID) = (false, topic)
        let (consumer, producer) = try (
            Consumer(cluster, topics: [topic], group: topic, options: reading),
            Producer(cluster, options: writing)
        )
        try await expect(.invalidArgument) { try await producer.send(record(9)) }
        _ = try await consumer.read(2)
        try await expect(.refused) {
            try await producer.withTransaction(consuming: consumer) {
                try await $0.send(record(9))
                // A failure that the body ignores must not commit.
                _ = try? await $0.send(
                    ProducerRecord(topic: topic, value: [UInt8](repeating: 0, count: 2 << 20)))
            }
        }
        try await expectCancellation {
            try await producer.withTransaction {
                try await $0.send(record(9))
                try await Task.sleep(for: .seconds(600))
            }
        }
        try await expect(consumer.read(1).map(\.offset), [0])
        try await expect(.invalidArgument) {
            try await producer.withTransaction { _ in
                try await producer.withTransaction(consuming: consumer) { _ in }
            }
        }
        try await expect(consumer.read(1).map(\.offset), [0])
        let ended = try await producer.withTransaction(consuming: consumer) {
            try await expect(.invalidArgument) {
                try await producer.withTransaction(consuming: consumer) { _ in }
            }
            try await $0.submit(record(2))
            return $0
        }
        try await expect(.invalidArgument) { try await ended.submit(record(9)) }
        try await expect(consumer.read(2).map(\.value), [[1], [2]])
        while try await admin.committedOffsets(ofGroup: topic) != [first: 1] {}

        try await Producer(cluster, options: writing).withTransaction { try await $0.submit(record(3)) }
        try await expect((try? producer.withTransaction { try await $0.send(record(9)) }) == nil, true)
        try await expect(.fenced) { try await producer.withTransaction { _ in } }
        try await expect(consumer.read(1).map(\.value), [[3]])
        try await takeOver(reading, writing)
    }

    /// Outside a group, the predecessor commits after its successor has begun to read.
    private func takeOver(_ reading: Consumer.Options, _ writing: Producer.Options) async throws {
        let consumers = try (0..<2).map { _ in
            try Consumer(cluster, partitions: [first], group: topic + "-alone", options: reading)
        }
        for consumer in consumers { _ = try await consumer.read(1) }
        try await Producer(cluster, options: writing).withTransaction(consuming: consumers[0]) { _ in }
        let successor = try Producer(cluster, options: writing)
        try await expect(.conflict) { try await successor.withTransaction(consuming: consumers[1]) { _ in } }
        try await expect(consumers[1].read(1).map(\.offset), [1])
        try await successor.withTransaction(consuming: consumers[1]) { _ in }
    }

    /// Prints its records until its input ends.
    func member(of group: String, isClassic: Bool) async throws {
        var options = Consumer.Options()
        (options.groupProtocol, options.sessionTimeout) = (isClassic ? .classic : .consumer, .seconds(30))
        let consumer = try Consumer(cluster, topics: [group], group: group, options: options)
        while !hasInputEnded() {
            for record in try await consumer.poll(timeout: .milliseconds(100)) {
                print(String(decoding: record.value ?? [], as: UTF8.self))
            }
        }
        try await consumer.commit()
        await consumer.close()
    }
}
