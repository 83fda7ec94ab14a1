import Client
import ClientRuntime
import Configuration
import CoreProperties
import Glibc
import HTTPServing
import JSONValues
import Messages
import Metadata
import Records
import Server
import Vocabulary

/// Produces the records of one request, with one batch for each partition.
struct RecordProducer {
    let call: APICall

    func produce() throws -> HTTPServer.Answer {
        let common = ["records", "keySchema", "valueSchema", "allowExpired"]
        guard call.body["records"] == nil || call.body.members.allSatisfy({ common.contains($0.0) }) else {
            throw APIError.invalid(
                "The body has both records and the fields of one record. Send one or the other.")
        }
        let topic = try PartitionQueries(call).topic()
        var keys = try RecordEncoding(call, isKey: true)
        var values = try RecordEncoding(call, isKey: false)
        let nowMs = call.now.milliseconds
        let anyPartition = (topic.partitions.filter { $0.leaderId >= 0 }.randomElement()?.partitionIndex) ?? 0
        let ageMaxMs: Int64 =
            call.body["allowExpired"]?.isTrue == true ? .max : retentionMs(of: topic.name ?? "")
        var records: [RecordToSend] = []
        let list: [JSON]? = call.body["records"]?.items
        for (number, record) in (list ?? [call.body]).enumerated() {
            var place: String { list == nil ? "body" : "body.records[\(number)]" }
            // On a compacted topic, a forgotten value would delete the key.
            guard record["value"] != nil || record["valueBase64"] != nil else {
                throw APIError.invalid("\(place) has no value. Write \"value\": null for a tombstone.")
            }
            let key = try keys.encode(Self.bytes("key", of: record, at: place), at: place)
            let chosen = try record["partition"]?.integer.map { try topic.place($0).partition }
            let index =
                chosen ?? key.map { partition(ofKey: $0, count: topic.partitions.count) } ?? anyPartition
            let timestamp = record["timestamp"]?.integer ?? nowMs
            guard nowMs - timestamp <= ageMaxMs else {
                throw APIError(
                    409, "RECORD_EXPIRED",
                    "Nothing was produced, because \(place).timestamp is older than the topic's retention.ms, so the "
                        + "record would be deleted at once. It must be in milliseconds. Leave it out, or raise retention.ms."
                )
            }
            let value = try values.encode(Self.bytes("value", of: record, at: place), at: place)
            let headers = try Self.headers(of: record, at: place).filter { name, _ in
                !keys.replaces(header: name) && !values.replaces(header: name)
            }
            records.append(
                RecordToSend(key: key, value: value, timestamp: Timestamp(milliseconds: timestamp)))
            (records[number].partition, records[number].headers) = (
                index, headers.map { RecordToSend.Header(keyBytes: $0.key, value: $0.value) }
            )
        }
        try awaitLeaders(of: Set(records.compactMap(\.partition)).sorted())
        // A failed batch may have been appended, and there is no producer id to detect a duplicate.
        var settings = Producer.Settings()
        (settings.isIdempotent, settings.retries, settings.batchBytes) = (false, false, .max)
        let producer = ConsoleProducer(call.kafka, settings)
        var (items, errors) = ([JSON](repeating: .null, count: records.count), [Int: APIError]())
        for report in try producer.send(records, to: topic) {
            let (partition, error) = (JSON.of(report.place.partition), Self.error(of: report))
            let appendTime = producer.appendTimes[report.place.partition]
            for (index, id) in report.ids.enumerated() {
                if let error { errors[id] = error }
                items[id] =
                    error.map { ["partition": partition, "error": $0.json] } ?? [
                        "partition": partition, "offset": .int(report.baseOffset.value + Int64(index)),
                        "timestamp": .int(appendTime ?? records[id].timestamp.milliseconds),
                    ]
            }
        }
        // One error must not hide another after which records may have been stored.
        if errors.count == records.count, Set(errors.values.map(\.code)).count == 1, let error = errors[0] {
            throw error
        }
        guard let first = errors.min(by: { $0.key < $1.key })?.value else {
            return .json(["items": .array(items)])
        }
        return .incomplete(
            ["items": .array(items)],
            "\(errors.count) of \(records.count) records failed; see items. \(first.message)")
    }

    /// The broker would acknowledge an older record, and delete it at its next retention check.
    private func retentionMs(of topic: String) -> Int64 {
        let configs: EffectiveConfigs = call.effectiveConfigs
        let limit: Int64 = configs[TopicProperties.retentionMs, of: .topic(topic)]
        let expires: Bool =
            configs[TopicProperties.cleanupPolicy, of: .topic(topic)].contains("delete")
            && configs[TopicProperties.messageTimestampType, of: .topic(topic)] == "CreateTime"
        return expires && limit >= 0 ? limit : .max
    }

    /// A topic that was just created is not yet known to all its leaders.
    private func awaitLeaders(of partitions: [Int32]) throws {
        let name = call.text("topic") ?? ""
        guard let created = call.image.topic(named: name)?.created.milliseconds else { return }
        let places = partitions.map { TopicPartition(topic: name, partition: $0) }
        for _ in 0..<100 where abs(call.now.milliseconds - created) < 10_000 {
            if try PartitionQueries(call).offsets(of: places, at: PartitionQueries.latest).count
                == places.count
            {
                return
            }
            usleep(30_000)
        }
    }

    private static func error(of report: Producer.Report) -> APIError? {
        guard let error = report.error else { return nil }
        let (code, reason): (ErrorCode, String?) =
            if case .broker(let code, let reason) = error { (code, reason) } else { (.requestTimedOut, nil) }
        let message: String? =
            switch code {
            case .messageTooLarge:
                "A request's records for one partition form one batch. Send fewer at once, or raise max.message.bytes. \(reason ?? "")"
            case .requestTimedOut, .notLeaderOrFollower, .notEnoughReplicasAfterAppend:
                "The records were not acknowledged, but may have been stored. \(reason ?? "Check the cluster's health.")"
            default: reason
            }
        return APIError(code, message, about: "partition \(report.place)")
    }

    private static func headers(of record: JSON, at place: @autoclosure () -> String) throws -> [BatchBuilder
        .Header]
    {
        try (record["headers"]?.items ?? []).map { header in
            // A read returns an approximate name beside the exact one.
            let exact = header["nameBase64"].map { JSON.object([("nameBase64", $0)]) } ?? header
            guard let name = try bytes("name", of: exact, at: "A header of \(place())") else {
                throw APIError.invalid("A header of \(place()) has no name.")
            }
            return (name, try bytes("value", of: header, at: "A header of \(place())"))
        }
    }

    private static func bytes(_ name: String, of object: JSON, at place: @autoclosure () -> String) throws
        -> [UInt8]?
    {
        guard let encoded = object[name + "Base64"]?.string else {
            return object[name]?.string.map { Array($0.utf8) }
        }
        guard object[name]?.string == nil else {
            throw APIError.invalid("\(place()) has both \(name) and \(name)Base64. Remove one.")
        }
        guard let bytes = Base64.decode(encoded) else {
            throw APIError.invalid("\(place()): \(name)Base64 must be standard Base64, with padding.")
        }
        return bytes
    }
}
