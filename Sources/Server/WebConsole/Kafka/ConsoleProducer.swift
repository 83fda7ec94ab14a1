import Client
import Glibc
import Messages
import Platform
import Vocabulary

/// Drives the client's `Producer` over this broker's request pipeline, which forwards to the leaders.
final class ConsoleProducer {
    private static let retryMicroseconds: UInt32 = 20_000

    /// Of the last batch of each partition with LogAppendTime.
    private(set) var appendTimes: [Int32: Int64] = [:]
    private let kafka: KafkaSession
    private var producer: Producer

    init(_ kafka: KafkaSession, _ settings: Producer.Settings) {
        var settings = settings
        (settings.inFlightMax, settings.requestTimeoutMs) = (1, KafkaSession.changeTimeoutMs)
        (settings.bufferBytesMax, settings.requestBytesMax, settings.seed) = (
            .max, .max, .random(in: 0 ... .max)
        )
        (self.kafka, producer) = (kafka, Producer(settings))
    }

    /// - Returns: reports whose ids are indexes into `records`.
    func send(_ records: [RecordToSend], to topic: PartitionQueries.Topic) throws -> [Producer.Report] {
        var (metadata, view) = (MetadataResponse(), ClusterView())
        metadata.topics = [topic]
        for index in topic.partitions.indices { metadata.topics[0].partitions[index].leaderId = 0 }
        view.apply(metadata)
        for (id, record) in records.enumerated()
        where producer.append(record, to: topic.name ?? "", id: id, view: view, at: SystemClock.instant())
            != .accepted
        {
            throw APIError(
                .unknownTopicOrPartition, about: "partition \(topic.name ?? "")-\(record.partition ?? 0)")
        }
        let deadline = SystemClock.instant().adding(milliseconds: producer.settings.deliveryTimeoutMs)
        var (event, reports): (Producer.Event?, [Producer.Report]) = (.flushed, [])
        while !producer.isEmpty {
            if event == nil { usleep(Self.retryMicroseconds) }
            for effect in producer.step(event.take() ?? .woke, view: view, at: SystemClock.instant()) {
                if case .report(let report) = effect { reports.append(report) }
                event =
                    try APIError.retrying(until: producer.settings.retries ? deadline : nil) {
                        try perform(effect, view)
                    } ?? event
            }
        }
        return reports
    }

    private func perform(_ effect: Producer.Effect, _ view: ClusterView) throws -> Producer.Event? {
        switch effect {
        case .initProducerID:
            let response = try kafka.call(InitProducerIdRequest(transactionalId: nil))
            try APIError.check(response.errorCode, about: "a producer id, which needs WRITE on a topic")
            return .producerID(response.producerId, epoch: response.producerEpoch)
        case .produce(let call, _, let token):
            let response = try kafka.send(call, as: ProduceRequest.self).response()
            for result in response.responses.flatMap(\.partitionResponses) where result.logAppendTimeMs >= 0 {
                appendTimes[result.index] = result.logAppendTimeMs
            }
            return .answered(token: token, response.results(in: view))
        case .report, .refreshMetadata, .wake: return nil
        }
    }
}

extension APIError {
    /// Waits for quotas and elections.
    static func retrying<Value>(until deadline: Instant?, _ body: () throws -> Value) throws -> Value {
        while true {
            do { return try body() } catch let error as APIError
                where error.isTemporary && deadline.map({ SystemClock.instant() < $0 }) == true
            {
                usleep(100_000)
            }
        }
    }
}
