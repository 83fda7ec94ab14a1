import Admin
import Client
import Vocabulary

/// The records that wait for their topic's metadata. They do not hold up other topics.
struct ParkedRecords {
    private struct Entry {
        let record: RecordToSend
        let id: Int
        let since: Instant
        let viewAge: Int
    }

    /// A wrong partition holds up its topic's other records, so it gets only so many.
    private static let refreshesMax: Int = 5

    private(set) var byteCount: Int = 0
    private var topics: [String: ArraySlice<Entry>] = [:]

    var isEmpty: Bool { topics.isEmpty }

    func contains(_ topic: String) -> Bool { !topics.isEmpty && topics[topic] != nil }

    mutating func add(_ record: RecordToSend, to topic: String, id: Int, viewAge: Int, at now: Instant) {
        topics[topic, default: []].append(Entry(record: record, id: id, since: now, viewAge: viewAge))
        byteCount += record.approximateByteCount
    }

    /// - Returns: the records that are given up.
    mutating func move(into client: inout ProducerClient, refusal: ClientError?, at now: Instant) -> [(
        id: Int, error: SessionError
    )] {
        var failed: [(id: Int, error: SessionError)] = []
        for topic in topics.keys.sorted() {
            while let entry = topics[topic]?.first {
                let admission = client.append(entry.record, to: topic, id: entry.id, at: now)
                if admission == .full { break }
                if admission == .unknownPlace {
                    client.cluster.refresh()
                    guard let error = refusal ?? Self.problem(of: entry, in: topic, client, at: now) else {
                        break
                    }
                    failed.append((entry.id, .topic(topic, error)))
                }
                topics[topic]?.removeFirst()
                byteCount -= entry.record.approximateByteCount
            }
            if topics[topic]?.isEmpty == true { topics[topic] = nil }
        }
        return failed
    }

    /// Nil while the metadata may still arrive.
    private static func problem(of entry: Entry, in topic: String, _ client: ProducerClient, at now: Instant)
        -> ClientError?
    {
        let (cluster, timeoutMs, waitedMs) = (
            client.cluster, client.producer.settings.deliveryTimeoutMs, now.milliseconds(since: entry.since)
        )
        // An error from before the record may have been cured, as by a new ACL.
        guard let code = cluster.view.topics[topic]?.error, cluster.viewAge > entry.viewAge else {
            return waitedMs < timeoutMs ? nil : cluster.outage.map(ClientError.unreachable) ?? .timedOut
        }
        let mayPass = code == .none ? cluster.viewAge - entry.viewAge < refreshesMax : code.isRetriable
        if mayPass, waitedMs < min(timeoutMs, cluster.settings.requestTimeoutMs) { return nil }
        return .broker(
            code == .none ? .unknownTopicOrPartition : code, entry.record.partition.map { "partition \($0)" })
    }
}
