import Client
import ClientSessions
import Records
import Vocabulary

/// Applications on the sessions that the library and the CLI use. The ledger and the simulator's own clients judge them.
final class ApplicationWorkload {
    static let outputTopic: String = "copies"
    static let brokerProperties: [String: String] = [
        "group.consumer.session.timeout.ms": "\(GroupLedger.sessionMs)",
        "group.consumer.heartbeat.interval.ms": "500",
        "group.min.session.timeout.ms": "1000", "group.initial.rebalance.delay.ms": "500",
        "group.share.min.record.lock.duration.ms": "1000", "group.share.record.lock.duration.ms": "3000",
    ]

    let read: ProcessingLedger
    let copied: ProcessingLedger
    var flushCount: Int = 0
    private unowned let cluster: Cluster
    private let worked: ProcessingLedger?
    private let output: RecordLedger
    /// By the id of the output record.
    private var copies: [[ProcessingLedger.Input]] = []
    private let isClassic: Bool
    private let addresses: [String]
    private var processes: [ApplicationProcess] = []
    private var consumerCount: Int = 0
    private var leadership: (term: Int64, count: Int) = (0, 0)

    var world: World { cluster.world }
    var progress: Int { read.processed.count }
    var writableLogs: [RecordLedger] {
        cluster.topics?.isStopped == false ? read.logs.filter(\.isCertain) : []
    }

    /// Runs the cluster until the output topic exists.
    init(_ options: SimulationOptions, cluster: Cluster) {
        let logs = cluster.topics?.logs.filter { !$0.spec.isUnclean } ?? []
        let queue = options.workload.shares.limitsMemory ? nil : logs.first(where: \.spec.isQueue)
        (self.cluster, isClassic, addresses) = (
            cluster, cluster.world.workload.once(in: 3), Self.addresses(of: cluster)
        )
        (read, copied) = (
            ProcessingLedger(logs: logs, cluster: cluster), ProcessingLedger(logs: logs, cluster: cluster)
        )
        worked = queue.map { queue in
            ProcessingLedger(logs: logs.filter { $0.topicName == queue.topicName }, cluster: cluster)
        }
        output = RecordLedger(
            TopicSpec(Self.outputTopic), partition: 0, hasClockSkew: false, world: cluster.world)
        cluster.topics?.create(output.spec, BlockingClient(cluster: cluster))
        var programs: [() -> any Application] = [{ [unowned self] in ProducingApplication(self) }]
        for number in 1...2 {
            programs.append { [unowned self] in
                options.hasConcurrentHandlers
                    ? ConcurrentApplication(self) as any Application : ConsumingApplication(self)
            }
            programs.append { [unowned self] in CopyingApplication(self, id: "copier-\(number)") }
            programs.append { [unowned self] in LeadingApplication(self) }
        }
        if let worked { programs.append { [unowned self] in WorkingApplication(self, worked) } }
        processes = programs.enumerated().map {
            ApplicationProcess(
                host: HostID(SimulatedTransport.host.number + 1 + $0),
                hasFaults: !options.faults.kinds.isEmpty, cluster: cluster, make: $1)
        }
    }

    private static func addresses(of cluster: Cluster) -> [String] {
        cluster.nodes.map { cluster.network.addresses.address(ofBroker: $0.number) }
    }

    func take(_ notice: NetworkNotice, for host: HostID) { processes.first { $0.host == host }?.take(notice) }

    // MARK: - For the applications

    func clientSettings() -> Client.Cluster.Settings {
        var settings = ClientLinks.settings(for: cluster)
        (settings.fallsBackToKnownBrokers, settings.metadataAgeMaxMs, settings.connectTimeoutMs) = (
            true, 2000, 3000
        )
        settings.requestTimeoutMs = world.workload.pick(3000, 10_000)
        return settings
    }

    func makeProducer(transactionalID: String? = nil) -> ProducerSession {
        var settings = Producer.Settings()
        (settings.codec, settings.batchBytes) = (
            Codec.allCases.randomElement(using: &world.workload)!, world.workload.pick(200, 16 << 10)
        )
        (settings.deliveryTimeoutMs, settings.bufferBytesMax) = (
            world.workload.pick(2000, 15_000), world.workload.pick(3000, 1 << 20)
        )
        return ProducerSession(
            cluster: clientSettings(), settings, transactions: transactionalID.map { ($0, 6000) })
    }

    func makeConsumer(group name: String, isTransactional: Bool) -> ConsumerSession {
        consumerCount += 1
        var (settings, group) = (
            ConsumerSettings(topics: read.logs.map(\.topicName)),
            ConsumerSettings.Group(name: name, memberID: "member-\(consumerCount)")
        )
        (group.isClassic, group.commitsAutomatically) = (isClassic, !isTransactional)
        (group.sessionTimeoutMs, group.processingTimeoutMs) = (Int32(GroupLedger.sessionMs), 20_000)
        (settings.group, settings.reportsRebalances, settings.firstSerial) = (
            group, !isTransactional, consumerCount << 20
        )
        settings.fetch.prefetchBytesMax = world.workload.pick(20_000, 1 << 20)
        return ConsumerSession(cluster: clientSettings(), settings, at: world.now)
    }

    /// Reads a few records, or all that have arrived.
    func read(
        _ session: ConsumerSession, into ledger: ProcessingLedger, atMost count: Int? = nil,
        seeks: Bool = false,
        each: (ProcessingLedger.Input, TopicPartition, Checkpoint) -> Void
    )
        -> [ProcessingLedger.Input]
    {
        var inputs: [ProcessingLedger.Input] = []
        let (limit, ids) = (count ?? world.workload.pick(3, 10_000), session.partitions.topicIDs)
        do throws(SessionError) {
            if let failure = session.takeFailures().first { throw failure }
            var count = 1
            while count > 0, inputs.count < limit {
                count = try session.read(atMost: limit, at: world.now) { record, payload, place, serial in
                    let input = ledger.receive(
                        record, payload, from: place, of: ids[place.topic] ?? .zero, readsCommitted: true)
                    if let last = inputs.last(where: { $0.partition == input.partition }),
                        last.offset >= input.offset
                    {
                        world.fail("a consumer reads in order", "\(input) follows offset \(last.offset)")
                    }
                    inputs.append(input)
                    ledger.checkOwner(of: input, is: serial)
                    let next = ReadPosition(offset: input.offset + 1, leaderEpoch: record.leaderEpoch)
                    each(input, place, Checkpoint(next, serial: serial))
                    return true
                }
            }
        } catch {
            // A seek to a record that retention has deleted is an error. Other such partitions fail again later.
            if seeks, case .partition(let place, .broker(.offsetOutOfRange, _)) = error {
                session.partitions.seek(place, to: .beginning)
            } else {
                world.fail("a consumer outlasts every outage", "\(error)")
            }
        }
        return inputs
    }

    func makeCopy(of inputs: [ProcessingLedger.Input], in transaction: ModelTransaction) -> (
        RecordToSend, (Int64) -> Void
    ) {
        copies.append(inputs)
        return RecordFactory(log: output).make(in: transaction)
    }

    func didLead(in term: Int64) {
        if term < leadership.term {
            world.fail(
                "an election has one leader at a time", "term \(term) continues after term \(leadership.term)"
            )
        }
        leadership = (term, leadership.count + 1)
    }

    // MARK: - Phases

    func heal() {
        for process in processes {
            process.hasFaults = false
            if Self.addresses(of: cluster) != addresses { process.kill() }
        }
    }

    /// Call while the producers run, and the operator rests.
    func finish() {
        let (endMs, flushes, leads, tasks) = (
            world.wallClockMs, flushCount, leadership.count, worked?.processed.count ?? -1
        )
        cluster.require("every application is served", withinMs: 60_000) {
            flushCount <= flushes + 3
                ? "the producer"
                : leadership.count == leads
                    ? "the election" : worked?.processed.count == tasks ? "the worker" : nil
        }
        // Earlier tasks may have run out of attempts, or precede the group's start.
        let since = world.now
        cluster.run(forMs: 300)
        processes[0].stop()
        cluster.topics?.stop()
        cluster.require("a worker finishes every task", withinMs: 60_000) {
            worked?.firstMissing(afterFirstProcessed: true) {
                $0.createdAt > since && $0.confirmedAtMs < .max && $0.record.schedule == nil
            }
        }
        cluster.require("a consumer skips no record", withinMs: 60_000) {
            read.firstMissing { $0.confirmedAtMs < endMs }
        }
        let scanner = LogScanner(cluster: cluster)
        cluster.require("an exactly-once copy skips no record", withinMs: 60_000, everyMs: 1000) {
            checkCopies(scanner.scan(output, reaching: output.end))
            return copied.firstMissing { $0.confirmedAtMs < endMs }
        }
        for process in processes { process.stop() }
        cluster.require("every application exits") { processes.first { !$0.hasExited }.map { "\($0.host)" } }
    }

    private func checkCopies(_ scan: FetchedRange) {
        world.check("the copies") { () throws(Violation) in
            try output.check(scan, readsCommitted: true)
            copied.processed = []
            for input in scan.records.filter(\.isVisible).flatMap({ copies[$0.record.id] })
            where !copied.processed.insert(input).inserted {
                throw Violation("an exactly-once copy repeats no record", "\(input)")
            }
        }
    }
}
