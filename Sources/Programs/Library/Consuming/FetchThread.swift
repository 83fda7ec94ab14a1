import Client
import ClientRuntime
import Logging
import Vocabulary

/// Fills a `RecordBuffer` from a `ConsumerClient`.
final class FetchThread {
    private static let checkMs: Int64 = 1000

    private let topics: [String]
    private let continuesAfterDeletedRecords: Bool
    private let buffer: RecordBuffer
    private let logger: Logger
    private let driver: SocketDriver<ConsumerClient>
    private var outage: OutageLog
    private var viewAge: Int = 0
    /// The last is current. A broker with stale metadata may still report an earlier one.
    private var topicIDs: [String: [TopicID]] = [:]
    private var unlocated: Set<TopicPartition> = []
    /// These are tried again at the next check, so that an application which continues gets their error again.
    private var failed: [TopicPartition] = []
    /// These wait until the application has processed the records before them.
    private var failures: [TopicPartition: (error: ClientError, offset: Offset)] = [:]
    private var nextCheck: Instant = now()

    init(_ access: ClusterAccess, topics: [String], _ options: Consumer.Options, _ buffer: RecordBuffer) {
        continuesAfterDeletedRecords = options.continuesAfterDeletedRecords
        var settings = Client.Consumer.Settings()
        (settings.readsCommitted, settings.prefetchBytesMax) = (options.readsCommitted, 4 << 20)
        settings.detectsTruncation = true
        var client = ConsumerClient(cluster: access.settings, consumer: settings)
        client.follow(topics)
        driver = SocketDriver(client, tls: access.tls, wakeup: buffer.fetcherWakeup)
        (self.topics, self.buffer, logger, outage) = (
            topics, buffer, access.logger, OutageLog(access.logger, "Cannot fetch records; retrying.")
        )
    }

    private var cluster: Cluster { driver.machines[0].cluster }

    func run() {
        while !buffer.isClosed {
            // Before records are taken, which may have come from a re-created topic at the old offsets.
            if exchange(&viewAge, with: cluster.viewAge) != viewAge { adopt(cluster.view) }
            if now() >= nextCheck { check() }
            driver.with(0) { client, _ in
                for (place, error) in client.takeFailures() {
                    failures[place] = (error, client.consumer.position(of: place) ?? -1)
                }
                for (place, failure) in failures
                where buffer.withPartitions({ $0.hasProcessed(place, upTo: failure.offset) }) {
                    failures[place] = nil
                    fail(place, failure.error, at: failure.offset)
                }
                for (place, offset) in client.takeTruncations() {
                    logger.warning(
                        "An unclean election has removed records that were fetched; reading their offsets again.",
                        metadata: ["partition": "\(place)", "offset": "\(offset)"])
                    buffer.withPartitions { $0.truncate(place, to: offset) }
                }
                buffer.withPartitions { synchronize(&client, &$0) }
            }
            driver.turn(until: nextCheck, clearing: buffer.fetcherWakeup)
        }
    }

    private func synchronize(_ client: inout ConsumerClient, _ partitions: inout AssignedPartitions) {
        if partitions.hasRoom { for chunk in client.takeChunks() { partitions.add(chunk) } }
        for place in unlocated {
            guard let next = client.consumer.position(of: place) else { continue }
            partitions.didLocate(place, at: client.consumer.chunks.first { $0.place == place }?.from ?? next)
            unlocated.remove(place)
        }
        for (place, start) in partitions.takeChanges() {
            client.unassign(place)
            failures[place] = nil
            unlocated.remove(place)
            guard let start else { continue }
            client.assign(place, from: start, until: .never)
            client.expedite(place, at: now())
            unlocated.insert(place)
        }
    }

    private func adopt(_ view: ClusterView) {
        for name in topics {
            guard let topic = view.topics[name],
                topic.error == .none || topic.error == .unknownTopicOrPartition
            else { continue }
            let isNew = topic.id != .zero && topicIDs[name]?.contains(topic.id) != true
            let isRecreated = isNew && topicIDs[name] != nil
            if isNew { topicIDs[name, default: []].append(topic.id) }
            if isRecreated {
                logger.warning(
                    "The topic was re-created; reading it from its oldest record.",
                    metadata: ["topic": "\(name)"])
            }
            buffer.withPartitions { partitions in
                partitions.notePartitionCount(topic.partitions.count, of: name)
                if isNew { partitions.noteID(topic.id, of: name) }
                if partitions.hasGroup { return }
                partitions.assign(
                    Set(
                        partitions.places.filter { !isRecreated || $0.topic != name }
                            + view.partitions(of: name)))
                partitions.dropRevoked()
            }
        }
    }

    private func fail(_ place: TopicPartition, _ error: ClientError, at offset: Offset) {
        let (isCurrent, continues) = buffer.withPartitions { partitions in
            let isCurrent = partitions.isCurrent(place)
            let continues =
                isCurrent && error == .broker(.offsetOutOfRange, nil) && continuesAfterDeletedRecords
                && !partitions.isSought(place)
            if continues { partitions.seek(place, to: .beginning) }
            return (isCurrent, continues)
        }
        if continues {
            logger.warning(
                "The next offset is not in the log; continuing at its oldest record, which skips or repeats records.",
                metadata: ["partition": "\(place)", "offset": "\(offset)"])
        } else if isCurrent {
            failed.append(place)
            buffer.report(NeedletailError(error, about: "\(place)"))
        }
    }

    private func check() {
        nextCheck = now().adding(milliseconds: Self.checkMs)
        buffer.withPartitions { for place in exchange(&failed, with: []) { $0.restart(place) } }
        if let refusal = driver.takeRefusal(cluster) { buffer.report(refusal) }
        var problem =
            cluster.unreachable ?? (viewAge == 0 ? "no broker responds; check servers, tls and sasl" : nil)
        for name in topics {
            guard let code = cluster.view.topics[name]?.error, code != .none else { continue }
            let error = NeedletailError(ClientError.broker(code, nil), about: "topic \(name)")
            if code.isRetriable { problem = problem ?? error.description } else { buffer.report(error) }
        }
        outage.update(
            problem
                ?? driver.machines[0].consumer.troubled(forMs: 0, at: now()).first.map {
                    "\($0) is unavailable"
                })
    }
}
