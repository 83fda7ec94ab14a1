import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Records
import Vocabulary

/// One locked record, in the form that the command of `queue work` receives.
struct QueueTask {
    struct ID: Hashable {
        let partition: SharePartitionID
        let offset: Int64
    }

    /// Linux limits an environment variable to 128 KiB.
    private static let keyBytesMax: Int = 64 << 10

    let id: ID
    let deliveryCount: Int16
    let name: String
    let input: [UInt8]
    let variables: [String]
    /// Tells it from another task with its offset, as after a truncation of the log.
    let fingerprint: Int

    var hasKey: Bool { variables.last?.hasPrefix(TaskProcess.variablePrefix + "KEY") == true }

    /// - Returns: the delivery's tasks, in order.
    static func all(in delivery: ShareDelivery, format: QueueWork.Input) throws(RecordError) -> [QueueTask] {
        var tasks: [QueueTask] = []
        let place = delivery.chunk.place
        try delivery.forEachRecord { record, payload, deliveryCount in
            let contents = RecordToSend(record, in: payload)
            var variables = [
                "TOPIC=\(place.topic)", "PARTITION=\(place.partition)", "OFFSET=\(record.offset.value)",
                "TIMESTAMP=\(record.timestamp.milliseconds)", "DELIVERY_COUNT=\(deliveryCount)",
            ]
            if let key = contents.key, key.count <= keyBytesMax, !key.contains(0),
                let text = JSON.text(key[...])
            {
                variables.append("KEY=\(text)")
            }
            let input =
                format == .value
                ? contents.value ?? [] : Array("\(RecordFormat.json(record, place, payload))\n".utf8)
            var hasher = Hasher()
            hasher.combine(record.timestamp.milliseconds)
            for bytes in [contents.key ?? [], input] { bytes.withUnsafeBytes { hasher.combine(bytes: $0) } }
            tasks.append(
                QueueTask(
                    id: ID(partition: delivery.partition, offset: record.offset.value),
                    deliveryCount: deliveryCount,
                    name: "\(place)@\(record.offset.value)", input: input,
                    variables: variables.map { TaskProcess.variablePrefix + $0 },
                    fingerprint: hasher.finalize()))
        }
        return tasks
    }
}

extension QueueTask.ID {
    init(_ acknowledgement: ShareAcknowledgement) {
        self.init(partition: acknowledgement.partition, offset: acknowledgement.offsets.lowerBound)
    }

    func acknowledgement(_ kind: ShareAcknowledgement.Kind) -> ShareAcknowledgement {
        ShareAcknowledgement(kind, offset...offset, in: partition)
    }
}
