import BrokerRuntime
import CommitLog
import Configuration
import CoreProperties
package import Messages
import Journal
import Metadata
import Partitions
import Records
import RemoteReads
package import Replication
package import Requests
import Vocabulary
package import Wire

/// Produce (0). Validates the batches in the receive buffer and stages them. `flush` appends everything that
/// one read from a connection has staged.
package final class ProduceHandler: InPlaceHandler {
    package typealias Request = ProduceRequest

    /// Where a request's batches are validated.
    private enum Validation {
        case inline
        /// They are collected for the work pool.
        case deferred(ProduceWork)
        case done(ProduceWork)
    }

    /// What applies to all partitions of one request.
    private struct Scope {
        let body: UnsafeMutableRawBufferPointer
        let pending: PendingProduce
        let validation: Validation
        /// Nil unless the request may be forwarded.
        let routes: PeerRoutes?
    }

    /// Versions 0 to 2 only get an error. librdkafka cannot talk to a broker that does not list them (KAFKA-18659).
    package static var versions: ClosedRange<Int16> { 0...ApiKey.produce.validVersions.upperBound }

    private static let partitionsMax: Int = 100_000
    private static let stagedRequestsMax: Int = 1024
    /// What one batch and one read may decompress to on the loop: about 1 ms and 4 ms of work.
    private static let batchInflationMax: Int = 1 << 20
    private static let burstInflationMax: Int = 4 << 20

    private let loop: LoopEnvironment
    private let quotas: QuotaEnforcer
    private let responder: ProduceResponder
    private let appender: ProduceAppender
    private let forwarder: ProduceForwarder
    private let disks: DiskAdmission
    /// Nil without an authorizer.
    private let grants: GrantCache?
    private let codecs: CodecScratch = CodecScratch()
    private let schemas: any ProduceValidator
    private var staging: ProduceStaging = ProduceStaging()
    /// Those for whose log move, handover or disk the request being staged is postponed.
    private var pausedPartitions: [TopicIDPartition] = []
    private var inflationLeft: Int = ProduceHandler.burstInflationMax
    private var verification: (topologyVersion: UInt64, isEnabled: Bool) = (.max, true)

    package init(
        loop: LoopEnvironment, connections: ClientConnections, peers: PeerConnections,
        writer: PartitionWriter,
        verifier: TransactionVerifier
    ) {
        self.loop = loop
        quotas = connections.quotas
        responder = ProduceResponder(loop: loop, connections: connections)
        forwarder = ProduceForwarder(loop: loop, peers: peers, responder: responder)
        appender = ProduceAppender(
            loop: loop, writer: writer, verifier: verifier, responder: responder, forwarder: forwarder)
        disks = DiskAdmission(loop: loop)
        schemas = loop.registry.part()
        grants = loop.hasAuthorizer ? GrantCache(loop: loop) : nil
    }

    package func handle(_ request: InPlaceRequest) throws(WireError) {
        try handle(request, .inline, routes: currentRoutes(for: request))
    }

    package func flush() {
        inflationLeft = Self.burstInflationMax
        schemas.beginBurst()
        if !staging.isEmpty { appender.append(&staging) }
    }

    private func currentRoutes(for request: InPlaceRequest) -> PeerRoutes? {
        loop.routes.forwards(for: request.context.origin) ? loop.routes : nil
    }

    private func handle(_ request: InPlaceRequest, _ validation: Validation, routes: PeerRoutes?)
        throws(WireError)
    {
        var at = 0
        let pending = try readHead(of: request, &at)
        staging.begin(pending)
        if !pausedPartitions.isEmpty { pausedPartitions = [] }
        do throws(WireError) {
            try stageTopics(
                Scope(body: request.body, pending: pending, validation: validation, routes: routes), &at)
        } catch {
            schemas.discardViolations()
            staging.withdrawLast()
            throw error
        }
        if staging.isPostponed { return try postpone(request, pending, routes: routes) }
        schemas.reportViolations(of: request.context, on: loop)
        if !pending.remoteBatches.isEmpty { forwarder.forward(pending, request.body) }
        // With acks=0 an error closes the connection, and no later request may take effect before that.
        if pending.acks == 0 && pending.mayFail || staging.pendings.count >= Self.stagedRequestsMax {
            flush()
        }
    }

    private func postpone(_ request: InPlaceRequest, _ head: PendingProduce, routes: PeerRoutes?)
        throws(WireError)
    {
        staging.withdrawLast()
        schemas.discardViolations()
        if pausedPartitions.isEmpty { return try validateInPool(request, routes: routes) }
        pause(request, head, routes: routes)
    }

    private func pause(_ request: InPlaceRequest, _ head: PendingProduce, routes: PeerRoutes?) {
        // A producer with acks=0 may close at once. Reading that would drop the request.
        if head.acks == 0 { request.connection.isPaused = true }
        PausedProduce(request, head, for: pausedPartitions, on: loop).wait { [unowned self] request in
            do throws(WireError) {
                try validateInPool(request, routes: routes)
            } catch {
                invariantFailed("a Produce request failed to parse after a pause: \(error)")
            }
        }
    }

    /// The whole request waits for its large batches, and the connection's later requests wait for it.
    private func validateInPool(_ request: InPlaceRequest, routes: PeerRoutes?) throws(WireError) {
        let work = ProduceWork(
            request.body, version: request.context.version, now: loop.turn.now.timestamp,
            schemas: schemas.makeForPool())
        var at = 0
        let draft = try readHead(of: request, &at)
        pausedPartitions = []
        try stageTopics(
            Scope(body: request.body, pending: draft, validation: .deferred(work), routes: routes), &at)
        guard pausedPartitions.isEmpty else { return pause(request, draft, routes: routes) }
        let connection = request.connection
        connection.beginAlone()
        work.run(for: request, on: loop) { [unowned self, acks = draft.acks] in
            // It must not take another route than the requests that are still ahead of it.
            let routes =
                connection.hasRepliesOutstanding(before: request.sequence)
                ? routes : currentRoutes(for: request)
            do throws(WireError) {
                try handle(request.moved(to: work.frame), .done(work), routes: routes)
            } catch {
                invariantFailed("a Produce request failed to parse after validation: \(error)")
            }
            // It has been paused again.
            guard pausedPartitions.isEmpty else { return }
            flush()
            connection.endAlone()
            if acks == 0 { connection.isPaused = false }
            loop.turn.markDirty(connection)
        }
    }

    // MARK: - Parsing

    private func readHead(of request: InPlaceRequest, _ at: inout Int) throws(WireError) -> PendingProduce {
        let (body, version) = (request.body, request.context.version)
        let id =
            version >= 3
            ? try readStringRange(body.bytes, &at, flexible: version >= 9, "transactionalId") : nil
        let acks = try readInt16(body.bytes, &at, "acks")
        let pending = PendingProduce(
            request, acks: acks, timeoutMs: try readInt32(body.bytes, &at, "timeoutMs"), responder: responder)
        pending.throttleMs = quotas.delayMs(of: request.connection)
        if let id { pending.transactionalID = String(decoding: body[id], as: UTF8.self) }
        return pending
    }

    private func stageTopics(_ scope: Scope, _ at: inout Int) throws(WireError) {
        let (body, pending, version) = (scope.body, scope.pending, scope.pending.version)
        let flexible = version >= 9
        for _
            in 0..<(try readArrayCount(body.bytes, &at, flexible: flexible, elementSizeMin: 3, "topicData")
            ?? 0)
        {
            let (name, id, topic) = try readTopic(body, &at, pending)
            let count =
                try readArrayCount(body.bytes, &at, flexible: flexible, elementSizeMin: 5, "partitionData")
                ?? 0
            pending.topics.append(PendingProduce.TopicResult(name: name, id: id, end: 0))
            if pending.results.isEmpty { pending.results.reserveCapacity(min(count, 1024)) }
            // Versions 0 to 2 carry the message formats that Kafka 4 removed.
            let rejection = version < 3 ? .unsupportedVersion : denial(ofTopic: name, id: id, pending)
            for _ in 0..<count {
                let (start, result) = (at, pending.results.count)
                let index = try readInt32(body.bytes, &at, "index")
                guard result < Self.partitionsMax else {
                    throw WireError(.countTooLarge(count), at: start, "partitionData")
                }
                let records = try readByteRange(body.bytes, &at, flexible: flexible, "records")
                if flexible { try skipTags(body.bytes, &at) }
                let sequence = records.flatMap { BatchSequence(body.bytes.extracting($0)) }
                pending.results.append(
                    PendingProduce.PartitionResult(
                        index: index, topic: pending.topics.count - 1, sequence: sequence))
                // Not through `responder.reject`, which would let the sender hold up another's producer id.
                if let rejection = denial(ofTransactionIn: records, scope) ?? rejection
                    ?? denial(ofMirroring: records, topic: name, id: id, scope)
                {
                    pending.setError(result, rejection)
                } else if !(-1...1).contains(pending.acks) {
                    pending.setError(
                        result, .invalidRequiredAcks, "acks must be -1, 0 or 1, not \(pending.acks)")
                } else if let topic {
                    route(records, to: topic, result, scope)
                } else if version >= 13 {
                    responder.reject(pending, result, loop.topology.error(forMissing: index, ofTopicID: id))
                } else {
                    responder.reject(
                        pending, result, loop.topology.error(forMissing: index, ofTopicNamed: name))
                }
            }
            if flexible { try skipTags(body.bytes, &at) }
            pending.topics[pending.topics.count - 1].end = pending.results.count
        }
        if flexible { try skipTags(body.bytes, &at) }
    }

    private func readTopic(
        _ body: UnsafeMutableRawBufferPointer, _ at: inout Int, _ pending: PendingProduce
    ) throws(WireError) -> (name: String, id: TopicID, topic: Topic?) {
        if pending.version >= 13 {
            let (id, client) = (try readUUID(body.bytes, &at, "topicId"), pending.connection.client)
            if client.lastProduced?.id != id || client.lastProducedVersion != loop.topology.version {
                (client.lastProduced, client.lastProducedVersion) = (
                    loop.topic(id: id), loop.topology.version
                )
            }
            let topic = client.lastProduced
            return (topic?.name ?? "", id, topic)
        }
        let (start, flexible, client) = (at, pending.version >= 9, pending.connection.client)
        if let range = try readStringRange(body.bytes, &at, flexible: flexible, "name"),
            let topic = client.lastProduced,
            topic.name.utf8.count == range.count, client.lastProducedVersion == loop.topology.version,
            topic.name.utf8.elementsEqual(body[range])
        {
            return (topic.name, topic.id, topic)
        }
        at = start
        let name = try readString(body.bytes, &at, flexible: flexible, "name")
        (client.lastProduced, client.lastProducedVersion) = (
            loop.topic(named: name), loop.topology.version
        )
        return (name, client.lastProduced?.id ?? .zero, client.lastProduced)
    }

    // MARK: - Authorization

    /// - Parameter name: empty for a topic id that has no logs here yet.
    private func denial(ofTopic name: String, id: TopicID, _ pending: PendingProduce) -> ErrorCode? {
        guard let grants else { return nil }
        // Brokers write dead letters under their own identity, which may have only ClusterAction.
        if isDeadLetter(for: name, pending) { return nil }
        let access = Access(.write, pending.version >= 13 && name.isEmpty ? .topicID(id) : .topic(name.exact))
        let error = grants.denial(of: access, topic: id, for: pending.context)
        // The caller rejects an unknown id in a way that keeps the producer's batches in order.
        return error == .unknownTopicId ? nil : error
    }

    private func isDeadLetter(for topic: String, _ pending: PendingProduce) -> Bool {
        pending.context.origin.kind == .peer && loop.topology.image.acceptsDeadLetters(topic: topic)
            && loop.permissions(for: pending.context).isFromBroker
    }

    /// As in Kafka, the transactional id matters only for transactional batches.
    private func denial(ofTransactionIn records: Range<Int>?, _ scope: Scope) -> ErrorCode? {
        guard let grants, let id = scope.pending.transactionalID, let records,
            let header = try? BatchHeader(scope.body.bytes.extracting(records), at: 0), header.isTransactional
        else { return nil }
        return grants.denial(of: Access(.write, transactionalID: id), for: scope.pending.context)
    }

    /// A mirror's producers get their ACLs long before they may write, so choosing offsets takes more than Write.
    private func denial(ofMirroring records: Range<Int>?, topic: String, id: TopicID, _ scope: Scope)
        -> ErrorCode?
    {
        guard grants != nil, let records, isMirrorRun(scope.body.bytes.extracting(records)) else {
            return nil
        }
        let access = Access(.alter, topic: topic, id: topic.isEmpty ? id : .zero)
        return loop.permissions(for: scope.pending.context).denial(of: access)
    }

    // MARK: - Staging

    /// Only the metadata decides whether a batch is forwarded, not the local replica's role, which changes a
    /// moment later. `RequestReader` relies on that to keep a connection's batches in order.
    private func route(_ records: Range<Int>?, to topic: Topic, _ result: Int, _ scope: Scope) {
        let (pending, index) = (scope.pending, scope.pending.results[result].index)
        let hop = scope.routes?.hop(toLeaderOf: topic.id, index) ?? .none
        if case .to(let leader) = hop {
            return pending.remoteBatches.append(
                RemoteBatch(leader: leader, topic: topic, result: result, records: records))
        }
        func reject(_ code: ErrorCode, _ message: String?) {
            if code == .notLeaderOrFollower, let leader = forwarder.newLeader(of: topic, index, for: pending)
            {
                return pending.remoteBatches.append(
                    RemoteBatch(leader: leader, topic: topic, result: result, records: records))
            }
            guard code == .notLeaderOrFollower, case .unreachable(let leader) = hop else {
                return responder.reject(pending, result, code, message)
            }
            responder.reject(pending, result, code, PeerRoutes.advice("broker \(leader)"))
        }
        guard let partition = topic.partition(index) else {
            return reject(loop.topology.error(forMissing: index, ofTopicID: topic.id), nil)
        }
        if topic.isInternal {
            return reject(.invalidTopicException, "Cannot append to internal topic \(topic.name)")
        }
        if topic.config.writeCaching { pending.results[result].isWriteCached = true }
        // A client at the wrong broker must learn that first, whatever the state of this disk.
        let inSyncMin: Int = pending.acks == -1 ? topic.config.minInSyncReplicas : 0
        let isFirstAttempt: Bool = if case .inline = scope.validation { true } else { false }
        if partition.refusalToWrite(inSyncMin: inSyncMin) != nil {
            if partition.tier.isRestoring, loop.remote.hasLostDownloads {
                return reject(ExpiredLease.code, ExpiredLease.message)
            }
            // Other producers retry, and are held only once.
            if isFirstAttempt || pending.acks == 0,
                PausedProduce.waits(for: partition, acks: pending.acks, on: loop)
            {
                pausedPartitions.append(partition.key)
                if case .deferred = scope.validation { return }
                return staging.isPostponed = true
            }
            // The pause may have ended in between.
            if let failure = partition.refusalToWrite(inSyncMin: inSyncMin) {
                return reject(failure.code, failure.message)
            }
        }
        if isFirstAttempt,
            PausedProduce.outrunsDisk(
                partition, adding: records?.count ?? 0, from: pending.connection, acks: pending.acks,
                isCached: topic.config.writeCaching)
        {
            pausedPartitions.append(partition.key)
            return staging.isPostponed = true
        }
        if pending.acks == 0 { pending.connection.client.hasWrittenWithoutAcks = true }
        pending.connection.limitPipeline(
            to: partition.disk.writeBudget.pipelineBytes, requestBytes: scope.body.count)
        switch disks.check(partition) {
        case .accept(let throttleMs): pending.throttleMs = max(pending.throttleMs, throttleMs)
        case .reject(let code, let message): return reject(code, message)
        }
        guard let records, !records.isEmpty else {
            return reject(
                .invalidRecord, "a Produce request must have exactly one record batch per partition")
        }
        var rules = topic.config.produce
        if isDeadLetter(for: topic.name, pending) {
            // The task's own topic has accepted it. Its letter has more headers, and may compress worse.
            (rules.maxMessageBytes, rules.compression, rules.schemas) = (Int(Int32.max), .producer, nil)
        }
        validate(records, for: partition, rules, result, scope)
    }

    private func validate(
        _ records: Range<Int>, for partition: Partition, _ rules: ProduceRules, _ result: Int, _ scope: Scope
    ) {
        let (pending, batch) = (scope.pending, UnsafeMutableRawBufferPointer(rebasing: scope.body[records]))
        let verdict: ProduceVerdict
        switch scope.validation {
        case .inline:
            if staging.isPostponed { return }
            verdict = validateInline(batch, rules, version: pending.version)
        case .deferred(let work): return work.add(records, rules, result: result)
        case .done(let work):
            // The partition was not led here when the work began.
            guard let found = work.takeVerdict(of: result) else {
                return responder.reject(pending, result, .unknownTopicOrPartition)
            }
            if case .asIs(let header) = found { header.write(batch) }
            verdict = found
        }
        switch verdict {
        case .asIs(let header) where header.isMirrored:
            staging.stage(mirrorRun: batch, for: partition, result: result, awaits: pending.acks == -1)
        case .asIs(let header): stage(batch, header, for: partition, pending, result)
        case .rebuilt(let bytes, let header):
            stage(staging.own(bytes), header, for: partition, pending, result)
        case .refused(let code, let message, let badRecords):
            responder.reject(pending, result, code, message)
            pending.results[result].badRecords = badRecords
        case .postponed: staging.isPostponed = true
        }
    }

    private func validateInline(_ batch: UnsafeMutableRawBufferPointer, _ rules: ProduceRules, version: Int16)
        -> ProduceVerdict
    {
        if rules.timestampType == .logAppendTime { staging.saveHeader(of: batch) }
        let before = codecs.unpackedBytes
        let verdict = admit(
            batch, rules: rules, produceVersion: version, now: loop.turn.now.timestamp, scratch: codecs,
            effort: .unpacking(bytesMax: min(Self.batchInflationMax, inflationLeft)), inspector: schemas)
        inflationLeft -= codecs.unpackedBytes - before
        // The abandoned attempt took time too.
        if case .postponed = verdict { inflationLeft = max(0, inflationLeft - Self.batchInflationMax) }
        return verdict
    }

    private func stage(
        _ batch: UnsafeMutableRawBufferPointer, _ header: BatchHeader, for partition: Partition,
        _ pending: PendingProduce, _ result: Int
    ) {
        if header.isTransactional, pending.transactionalID == nil {
            return responder.reject(
                pending, result, .transactionalIdAuthorizationFailed,
                "A Produce request with transactional records must have a transactional id")
        }
        if header.producerID >= 0 { pending.isIdempotent = true }
        let isTrusted = header.isTransactional && pending.version < 12 && !verifiesTransactions
        staging.stage(
            batch, header, for: partition, result: result, awaits: pending.acks == -1,
            transaction: isTrusted ? .known : .unverified)
    }

    private var verifiesTransactions: Bool {
        if verification.topologyVersion != loop.topology.version {
            verification = (
                loop.topology.version, loop.configs[LogProperties.transactionPartitionVerificationEnable]
            )
        }
        return verification.isEnabled
    }
}
