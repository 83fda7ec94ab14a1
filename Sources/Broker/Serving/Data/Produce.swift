import CommitLog
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Ports
import Records
import Vocabulary
import Wire

/// Produce (0): walked in place. The batches stay in the receive buffer until the burst is appended.
extension DataLoop {
    func handleProduce(
        _ frame: UnsafeMutableRawBufferPointer, _ start: Int, _ context: RequestContext, _ done: ProduceWork? = nil
    ) throws(WireError) {
        var at = start
        let flexible = context.version >= 9
        let transactionalID = try readStringRange(frame.bytes, &at, flexible: flexible, "transactionalId")
        let acks = try readInt16(frame.bytes, &at, "acks")
        let timeoutMs = try readInt32(frame.bytes, &at, "timeoutMs")
        let pending = PendingProduce(context: context, acks: acks, timeoutMs: timeoutMs)
        if let transactionalID { pending.transactionalID = String(decoding: frame[transactionalID], as: UTF8.self) }
        let refusal = Self.refusal(acks: acks)
        let topics = at
        staging.begin(pending)
        do throws(WireError) {
            try stage(frame, &at, pending, refusal: refusal, done.map { .done($0) } ?? .now)
        } catch {
            staging.withdrawLast()
            throw error
        }
        guard staging.isPostponed else {
            forwardProduce(pending, frame)
            return endStaging(pending)
        }
        // None of it may be appended yet: the batches that could be looked at here wait for the others.
        staging.withdrawLast()
        let work = ProduceWork(frame, start: start, context.ticket(on: id), now: now.timestamp)
        at = topics
        let draft = PendingProduce(context: context, acks: acks, timeoutMs: timeoutMs)
        try stage(frame, &at, draft, refusal: refusal, .later(work))
        context.connection.beginAlone()
        emit(.work(WorkRequest(work, for: context.connection.workClient, loop: id)))
    }

    private func endStaging(_ pending: PendingProduce) {
        // Without an answer a refusal closes the connection, and nothing behind it may take effect before that.
        if pending.acks == 0, pending.mayFail { return flushProduce() }
        // A burst's staged bytes are bounded by the receive buffer; its bookkeeping by this.
        if staging.pendings.count >= 1024 { flushProduce() }
    }

    /// The batches of a request that was too long for the loop are looked at: it goes on from there.
    func admitted(_ work: ProduceWork) {
        guard let connection = connection(work.ticket.connection) else { return }
        let context = RequestContext(connection: connection, ticket: work.ticket)
        do throws(WireError) {
            try handleProduce(work.frame, work.start, context, work)
            // The batches lie in the work's memory.
            flushProduce()
        } catch {
            invariantFailed("a Produce request failed to parse after validation: \(error)")
        }
        connection.endAlone()
        markDirty(connection)
    }

    /// When a batch is looked at closely.
    private enum Admission {
        case now
        /// It is noted for the pool.
        case later(ProduceWork)
        /// It was, there.
        case done(ProduceWork)
    }

    /// Walks the request's topics.
    ///
    /// - Throws: when it turns out to be malformed; then none of it may be appended.
    private func stage(
        _ frame: UnsafeMutableRawBufferPointer, _ at: inout Int, _ pending: PendingProduce,
        refusal: (code: ErrorCode, message: String)?, _ admission: Admission
    ) throws(WireError) {
        let version = pending.version
        let flexible = version >= 9
        let topicCount =
            try readArrayCount(frame.bytes, &at, flexible: flexible, elementSizeMin: 3, "topicData") ?? 0
        for _ in 0..<topicCount {
            let (name, id, topic) = try readTopic(frame, &at, pending)
            let partitionCount =
                try readArrayCount(frame.bytes, &at, flexible: flexible, elementSizeMin: 5, "partitionData") ?? 0
            pending.topics.append(PendingProduce.TopicResult(name: name, id: id, end: 0))
            for _ in 0..<partitionCount {
                let start = at
                let partition = try readInt32(frame.bytes, &at, "index")
                guard pending.results.count < Self.partitionsMax else { throw WireError(.countTooLarge(partitionCount), at: start, "partitionData") }
                let records = try readByteRange(frame.bytes, &at, flexible: flexible, "records")
                if flexible { try skipTags(frame.bytes, &at) }
                let result = pending.results.count
                let sequence = records.flatMap { BatchSequence(frame.bytes.extracting($0)) }
                pending.results.append(PendingProduce.PartitionResult(index: partition, topic: pending.topics.count - 1, sequence: sequence))
                if let refusal {
                    fail(pending, result, refusal.code, refusal.message)
                } else if let topic {
                    stage(frame, records, topic, partition, pending, result, admission)
                } else {
                    fail(pending, result, version >= 13 ? topology.error(forMissing: partition, ofTopicID: id) : topology.error(forMissing: partition, ofTopicNamed: name))
                }
            }
            if flexible { try skipTags(frame.bytes, &at) }
            pending.topics[pending.topics.count - 1].end = pending.results.count
        }
        if flexible { try skipTags(frame.bytes, &at) }
    }

    /// Of one request: each gets an answer, also one without records.
    private static let partitionsMax = 100_000

    private static func refusal(acks: Int16) -> (code: ErrorCode, message: String)? {
        if acks < -1 || acks > 1 { return (.invalidRequiredAcks, "acks must be -1, 0 or 1, not \(acks)") }
        return nil
    }

    private func readTopic(
        _ frame: UnsafeMutableRawBufferPointer, _ at: inout Int, _ pending: PendingProduce
    ) throws(WireError) -> (name: String, id: TopicID, topic: Topic?) {
        if pending.version >= 13 {
            let id = try readUUID(frame.bytes, &at, "topicId")
            let topic = topology.topic(id: id)
            return (topic?.name ?? "", id, topic)
        }
        let start = at
        let flexible = pending.version >= 9
        let range = try readStringRange(frame.bytes, &at, flexible: flexible, "name")
        // A producer mostly stays with its topic: comparing the bytes is cheaper than making a string of them.
        if let range, let topic = pending.connection.client.lastProduced, topic.name.utf8.count == range.count,
            topology.topic(id: topic.id) === topic, topic.name.utf8.elementsEqual(frame[range])
        {
            return (topic.name, topic.id, topic)
        }
        at = start
        let name = try readString(frame.bytes, &at, flexible: flexible, "name")
        let topic = topology.topic(named: name)
        pending.connection.client.lastProduced = topic
        return (name, topic?.id ?? .zero, topic)
    }

    /// Checks a partition's batch and stages it, or notes why not.
    private func stage(
        _ frame: UnsafeMutableRawBufferPointer, _ records: Range<Int>?, _ topic: Topic, _ index: Int32,
        _ pending: PendingProduce, _ result: Int, _ admission: Admission
    ) {
        guard let partition = topic.partition(index) else {
            return forwardOrFail(records, topic, pending, result, topology.error(forMissing: index, ofTopicID: topic.id), nil)
        }
        if let refusal = refusal(of: topic, partition, pending) {
            return forwardOrFail(records, topic, pending, result, refusal.code, refusal.message)
        }
        guard let records, !records.isEmpty else {
            return fail(pending, result, .invalidRecord, "a Produce request must have exactly one record batch per partition")
        }
        let batch = UnsafeMutableRawBufferPointer(rebasing: frame[records])
        let verdict: ProduceVerdict
        switch admission {
        case .now:
            if staging.isPostponed { return }  // All of it comes again.
            verdict = admitHere(batch, topic.config.produce, version: pending.version)
        case .later(let work): return work.add(records, topic.config.produce, result: result)
        case .done(let work):
            // A topic that came up meanwhile: for a client that knew of it before we did.
            guard let found = work.takeVerdict(of: result) else {
                return fail(pending, result, .unknownTopicOrPartition)
            }
            if case .asIs(let header) = found { header.write(batch) }
            verdict = found
        }
        switch verdict {
        case .asIs(let header): stage(batch, header, partition, pending, result)
        case .rebuilt(let bytes, let header): stage(staging.own(bytes), header, partition, pending, result)
        case .refused(let code, let message, let badRecords):
            fail(pending, result, code, message)
            pending.results[result].badRecords = badRecords
        case .postponed: staging.isPostponed = true
        }
    }

    /// A batch that cannot be written here. The partition's leader may be asked instead.
    private func forwardOrFail(
        _ records: Range<Int>?, _ topic: Topic, _ pending: PendingProduce, _ result: Int, _ code: ErrorCode, _ message: String?
    ) {
        guard code == .notLeaderOrFollower else { return fail(pending, result, code, message) }
        switch route(to: topic.id, pending.results[result].index, for: pending.connection) {
        case .none: fail(pending, result, code, message)
        case .missing(let leader): fail(pending, result, code, PeerRoutes.advice("broker \(leader)"))
        case .to(let leader):
            pending.elsewhere.append(ForwardedBatch(leader: leader, topic: topic, result: result, records: records))
        }
    }

    /// Looks at a batch, as far as others can wait for it.
    private func admitHere(
        _ batch: UnsafeMutableRawBufferPointer, _ rules: ProduceRules, version: Int16
    ) -> ProduceVerdict {
        if rules.timestampType == .logAppendTime { staging.saveHeader(of: batch) }
        let before = codecs.unpackedBytes
        let effort = AdmissionEffort.unpacking(bytesMax: min(Self.unpackedBytesMax, unpackingLeft))
        let verdict = admit(
            batch, rules: rules, produceVersion: version, now: now.timestamp, scratch: codecs, effort: effort)
        unpackingLeft -= codecs.unpackedBytes - before
        // What was unpacked in vain took its time as well.
        if case .postponed = verdict { unpackingLeft = max(0, unpackingLeft - Self.unpackedBytesMax) }
        return verdict
    }

    private func stage(
        _ batch: UnsafeMutableRawBufferPointer, _ header: BatchHeader, _ partition: Partition,
        _ pending: PendingProduce, _ result: Int
    ) {
        if header.isTransactional, pending.transactionalID == nil {
            return fail(pending, result, .transactionalIdAuthorizationFailed, "A Produce request with transactional records must have a transactional id")
        }
        if header.producerID >= 0 { pending.isIdempotent = true }
        let isVerified = header.isTransactional && pending.version < 12 && !verifiesTransactions
        staging.stage(batch, header, for: partition, result: result, awaits: pending.acks == -1, transaction: isVerified ? .known : .unverified)
    }

    /// Bytes that one batch may unpack to here, and all of a burst: a millisecond of work, and some. More goes to the pool.
    private static let unpackedBytesMax = 1 << 20
    static let unpackedBytesOfBurstMax = 4 << 20

    /// What forbids writing there now, whatever is written.
    private func refusal(
        of topic: Topic, _ partition: Partition, _ pending: PendingProduce
    ) -> (code: ErrorCode, message: String)? {
        if topic.isInternal { return (.invalidTopicException, "Cannot append to internal topic \(topic.name)") }
        // Who leads comes first: a client sent here by mistake must learn that, whatever this broker's disk is like.
        let inSyncMin = pending.acks == -1 ? topic.config.minInSyncReplicas : 0
        if let failure = partition.refusalToWrite(inSyncMin: inSyncMin) { return (failure.code, failure.message) }
        var standing = partition.disk.standing
        if standing != .offline, partition.disk.available < broker.config.diskMinFreeBytes { standing = .full }
        switch standing {
        case .open: break
        case .throttled: pending.throttleMs = max(pending.throttleMs, Self.throttleMs(of: partition.disk, broker.config))
        case .full:
            return (
                codeOfFullDisk(partition),
                "the log directory \(partition.disk.disk.name) is full: \(partition.disk.available) bytes are free,"
                    + " log.dir.min.free.bytes is \(broker.config.diskMinFreeBytes)"
            )
        case .offline: return (.kafkaStorageError, "the log directory \(partition.disk.disk.name) is offline")
        }
        return nil
    }

    /// Where another replica has room it is about to lead, once the controller hears of this disk: producers try again. Else an operator is
    /// needed, and they are told at once (decision 0003).
    func codeOfFullDisk(_ partition: Partition) -> ErrorCode {
        guard let state = topology.image.partition(partition.topicID, partition.id.partition),
            topology.image.brokers[broker.config.nodeID]?.isStrained(partition.disk.directoryID) == false
        else { return .policyViolation }
        let hasHeir = state.isr.contains { id in
            guard id != broker.config.nodeID, let other = topology.image.brokers[id], let place = state.directory(on: id) else { return false }
            return other.holdsReplicas(in: place) && !other.isStrained(place)
        }
        return hasHeir ? .kafkaStorageError : .policyViolation
    }

    /// The nearer the disk is to full, the slower: from 50 ms to 1 s.
    private static func throttleMs(of disk: BrokerDisk, _ config: BrokerConfig) -> Int32 {
        let span = max(1, config.diskThrottleFreeBytes - config.diskMinFreeBytes)
        let left = min(span, max(0, disk.available - config.diskMinFreeBytes))
        return Int32(50 + 950 * (Double(span - left) / Double(span)))
    }
}
