import Admin
package import Client
package import Vocabulary

/// A producer with results for its records, flushes and transactions.
package final class ProducerSession: ClientSession {
    private enum Operation {
        case initialize, begin
        case commit(ConsumedOffsets?)
        case abort
    }

    private static let parkedPollMs: Int64 = 100

    package let reports: SessionReports = SessionReports()
    package private(set) var isClosing: Bool = false
    package private(set) var isClosed: Bool = false
    private let deliveries: Deliveries
    private let transactions: TransactionClient?
    private var client: ProducerClient
    private var parked: ParkedRecords = ParkedRecords()
    /// The first is in progress while the channel is busy, unless that adds partitions.
    private var operations: [(operation: Operation, finish: Completion<Void>)] = []
    private var roomWaiters: [() -> Void] = []
    /// A large record is parked, because small ones would take each byte that becomes free.
    private var isMakingRoom: Bool = false
    /// The open transaction has failed. Its records fail at once.
    private var stopReason: SessionError?
    private var givesUpAt: Instant = .distantFuture
    private var missing: (viewAge: Int, problem: String?) = (0, nil)
    private var handshakeFailure: String?
    private var outage: OutageWatch = OutageWatch(.producer)

    package init(
        cluster: Cluster.Settings, _ settings: Producer.Settings,
        transactions: (id: String, timeoutMs: Int32)? = nil
    ) {
        var settings = settings
        settings.awaitsFirstAcknowledgement = true
        client = ProducerClient(cluster: cluster, producer: settings)
        client.unconfirmedBytesMax = 512 << 10
        deliveries = Deliveries(timeoutMs: settings.deliveryTimeoutMs, reports)
        self.transactions = transactions.map {
            TransactionClient(id: $0.id, timeoutMs: $0.timeoutMs, retryMs: cluster.requestTimeoutMs)
        }
        // This aborts a predecessor's transaction, which consumers may be waiting for.
        if transactions != nil { operations = [(.initialize, { _ in })] }
    }

    package var cluster: Cluster { client.cluster }
    package var isIdle: Bool { deliveries.isEmpty }
    /// If false, the last `append` needs no `woke` event.
    package var needsStep: Bool { client.producer.needsStep || !parked.isEmpty || stopReason != nil }

    // MARK: - Records

    /// Looks the topic up before its first record.
    package func follow(_ topic: String) { client.follow(topic) }

    /// Receives the result of each record that was appended with a tag.
    package func onTaggedResult(_ receive: @escaping (RecordTag, SessionError?) -> Void) {
        deliveries.onTaggedResult = receive
    }

    /// - Parameter submitter: set if a flush must report the record's failure.
    /// - Returns: false if the buffer is full.
    package func append(
        _ record: RecordToSend, to topic: String, from submitter: Submitter?, receipt: ReceiptUse? = nil,
        tag: RecordTag? = nil, at now: Instant,
        then finish: Completion<StoredRecord>? = nil
    ) -> Bool {
        let id = deliveries.nextID(for: submitter, isAlone: finish != nil, isTagged: tag != nil)
        if let stopReason {
            deliveries.open(id, submitter, receipt, tag, finish)
            deliveries.finish([id], .failure(stopReason), at: now)
            return true
        }
        if parked.isEmpty { isMakingRoom = false } else if isMakingRoom { return false }
        switch parked.contains(topic) ? .unknownPlace : client.append(record, to: topic, id: id, at: now) {
        case .accepted: break
        case .full:
            guard parked.isEmpty, record.approximateByteCount > client.producer.settings.bufferBytesMax / 64
            else { return false }
            isMakingRoom = true
            fallthrough
        case .unknownPlace:
            guard parked.byteCount < client.producer.settings.bufferBytesMax else { return false }
            parked.add(record, to: topic, id: id, viewAge: client.cluster.viewAge, at: now)
        }
        deliveries.open(id, submitter, receipt, tag, finish)
        return true
    }

    /// Calls `waiter` once `append` is worth another try.
    package func waitForRoom(_ waiter: @escaping () -> Void) { roomWaiters.append(waiter) }

    /// Calls `finish` once all earlier records have ended. `takeFailure` then has the result.
    package func flush(for submitter: Submitter, then finish: @escaping () -> Void) {
        deliveries.flush(for: submitter, then: finish)
    }
    package func cancelFlush(of submitter: Submitter) { deliveries.failures.cancelFlush(of: submitter) }
    package func takeFailure(for submitter: Submitter, isClose: Bool = false) -> SessionError? {
        deliveries.failures.take(for: submitter, isClosed: isClose)
    }

    /// Flushes, and aborts an open transaction, for whose timeout readers would otherwise wait.
    package func close(by deadline: Instant) {
        givesUpAt = min(givesUpAt, deadline)
        guard !exchange(&isClosing, with: true), let transactions else { return }
        if case .initialize = operations.last?.operation {
            operations = []
            transactions.channel.cancel(in: &client.cluster)
        }
        operations.append((.abort, { _ in }))
    }

    // MARK: - Transactions

    package func begin(then finish: @escaping Completion<Void>) { enqueue(.begin, finish) }
    /// Waits for the transaction's records first.
    package func commit(with offsets: ConsumedOffsets?, then finish: @escaping Completion<Void>) {
        enqueue(.commit(offsets), finish)
    }
    package func abort(then finish: @escaping Completion<Void>) { enqueue(.abort, finish) }

    private func enqueue(_ operation: Operation, _ finish: @escaping Completion<Void>) {
        if isClosing { finish(.failure(.closed)) } else { operations.append((operation, finish)) }
    }

    private func advance(_ transactions: TransactionClient, at now: Instant) {
        transactions.channel.receive(from: &client.cluster, at: now)
        while transactions.channel.isIdle, startNext(transactions, at: now) {}
        // Sequence numbers start at 0 in a new epoch.
        if client.producer.settings.transaction.map({ $0 != transactions.identity }) ?? true {
            dropRecords(at: now)
        }
        client.producer.writable = transactions.added
        transactions.channel.transmit(through: &client.cluster, at: now)
    }

    /// - Returns: false if there is nothing to do now.
    private func startNext(_ transactions: TransactionClient, at now: Instant) -> Bool {
        let finish: TransactionClient.Finish = { [unowned self] error, _ in
            operations.removeFirst().finish(error.map { .failure($0) } ?? .success(()))
        }
        switch operations.first?.operation {
        case .initialize, .begin:
            transactions.begin(at: now) { [unowned self] in
                stopReason = nil
                deliveries.forgetFailures()
                finish($0, $1)
            }
        case .commit(let offsets) where deliveries.isEmpty || deliveries.firstFailure != nil:
            if let failure = deliveries.firstFailure {
                finish(failure, now)
            } else {
                transactions.commit(with: offsets, at: now, then: finish)
            }
        case .abort:
            stopReason = .conflict("the transaction was aborted")
            dropRecords(at: now)
            deliveries.forgetFailures()
            transactions.abort(at: now, then: finish)
        case .commit, nil:
            let new = client.producer.activePartitions.filter { !transactions.added.contains($0) }
            guard stopReason == nil else {
                if deliveries.isEmpty { return false }
                dropRecords(at: now)
                return true
            }
            if new.isEmpty { return false }
            transactions.add(new, at: now) { [unowned self] error, _ in stopReason = error }
        }
        return true
    }

    private func dropRecords(at now: Instant) {
        if !deliveries.isEmpty { deliveries.failAll(stopReason ?? .closed, at: now) }
        var settings = client.producer.settings
        (settings.transaction, settings.seed, parked) = (
            transactions?.identity, settings.seed &+ 1, ParkedRecords()
        )
        client.replaceProducer(settings)
    }

    // MARK: - Events

    package func didFailHandshake(_ reason: String) { handshakeFailure = reason }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        client.step(event, at: now) + advance(at: now)
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        client.receive(frame, on: link, at: now) + advance(at: now)
    }

    private func advance(at now: Instant) -> [LinkEffect] {
        if isClosed { return [] }
        let (hasEnded, parkedBytes) = (collectReports(at: now), parked.byteCount)
        if !parked.isEmpty || !operations.isEmpty { advanceWaiting(at: now) }
        if let transactions { advance(transactions, at: now) }
        let isFlushing = deliveries.isFlushing || isClosing || !operations.isEmpty
        let effects = isFlushing ? client.flush(at: now) : client.step(.woke, at: now)
        let needsStep = collectReports(at: now)
        if now >= givesUpAt {
            dropRecords(at: now)
            for operation in exchange(&operations, with: []) { operation.finish(.failure(.closed)) }
        }
        isClosed =
            isClosing && deliveries.isEmpty && operations.isEmpty
            && (!cluster.hasUnconfirmedSends || now >= givesUpAt)
        if hasEnded || needsStep || isClosing || deliveries.isEmpty || parked.byteCount < parkedBytes {
            for waiter in exchange(&roomWaiters, with: []) { waiter() }
        }
        reports.warn(
            outage.update(deliveries.isEmpty ? nil : client.cluster.outage ?? missingPartition(), at: now))
        let poll =
            needsStep ? now : parked.isEmpty ? .distantFuture : now.adding(milliseconds: Self.parkedPollMs)
        return effects + [.wake(at: min(poll, givesUpAt, transactions?.channel.nextDue ?? poll))]
    }

    private func missingPartition() -> String? {
        guard exchange(&missing.viewAge, with: client.cluster.viewAge) != missing.viewAge else {
            return missing.problem
        }
        let topics = client.cluster.view.topics
        missing.problem = client.producer.activePartitions.first {
            $0.partition >= topics[$0.topic]?.partitions.count ?? 0
        }.map { "\($0) does not exist" }
        return missing.problem
    }

    /// Passes new metadata, or a refusal of TLS or SASL, to what waits for the cluster.
    private func advanceWaiting(at now: Instant) {
        let refusal = client.cluster.refusal(handshake: handshakeFailure.take())
        for (id, error) in parked.move(into: &client, refusal: refusal, at: now) {
            deliveries.finish([id], .failure(error), at: now)
        }
        guard let refusal, client.cluster.viewAge == 0 else { return }
        transactions?.channel.cancel(in: &client.cluster)
        for operation in exchange(&operations, with: []) { operation.finish(.failure(.cluster(refusal))) }
    }

    private func collectReports(at now: Instant) -> Bool {
        let ended = client.takeReports()
        for report in ended { deliveries.finish(report, at: now) }
        return !ended.isEmpty
    }
}
