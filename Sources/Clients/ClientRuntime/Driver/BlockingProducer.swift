package import Client
package import Records
package import TLS
import Vocabulary

/// An idempotent producer for commands that have nothing else to wait for.
package final class BlockingProducer {
    package enum SendError: Error {
        case interrupted
        case failed(topic: String, ClientError)
    }

    private let driver: SocketDriver<ProducerClient>
    private let timeoutMs: Int64

    package init(cluster: Cluster.Settings, batchBytes: Int, codec: Codec, tls: TLSContext?) {
        var settings = Producer.Settings()
        (settings.batchBytes, settings.awaitsFirstAcknowledgement) = (batchBytes, true)
        settings.codec = codec
        // Batches are sent when they are full or flushed, so their size does not depend on timing.
        (settings.lingerMs, settings.deliveryTimeoutMs) = (1000, 1000 + cluster.requestTimeoutMs)
        timeoutMs = cluster.requestTimeoutMs
        driver = SocketDriver([ProducerClient(cluster: cluster, producer: settings)], tls: tls)
    }

    package var isInterrupted: Bool { driver.isInterrupted }

    /// Returns once all records are acknowledged. After an error, some of them may have been written.
    /// - Returns: the refused records, with their indexes as ids.
    package func send(_ records: [RecordToSend], to topic: String) throws(SendError) -> [RefusedRecord] {
        var refused: [RefusedRecord] = []
        var remaining = records[...]
        let limit = now().adding(milliseconds: timeoutMs)
        while !remaining.isEmpty || !driver.machines[0].producer.isEmpty {
            var admission = Producer.Admission.accepted
            driver.perform(0) { client, now in
                while let record = remaining.first {
                    admission = client.append(record, to: topic, id: remaining.startIndex, at: now)
                    guard admission == .accepted else { break }
                    remaining.removeFirst()
                }
                return client.flush(at: now)
            }
            if admission == .unknownPlace {
                let error = driver.machines[0].cluster.view.topics[topic]?.error ?? .none
                if error != .none, !error.isRetriable { throw .failed(topic: topic, .broker(error, nil)) }
                if now() >= limit { throw .failed(topic: topic, .broker(.unknownTopicOrPartition, nil)) }
                if driver.isInterrupted { throw .interrupted }
            }
            driver.turn(until: now().adding(milliseconds: 100))
            for report in driver.with(0, { client, _ in client.takeReports() }) {
                do { refused += try RefusedRecord.all(in: report) } catch {
                    throw .failed(topic: topic, error)
                }
            }
            // The first interrupt lets these records finish, so that the caller knows what was written.
            if driver.interruptCount > 1 { throw .interrupted }
        }
        return refused.sorted { $0.id < $1.id }
    }
}
