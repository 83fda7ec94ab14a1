import Client
import ClientRuntime
import Records
import Vocabulary

/// One locked record, in the form that the command of `queue work` receives.
struct QueueTask {
    /// Linux limits an environment variable to 128 KiB.
    private static let keyBytesMax: Int = 64 << 10

    let partition: SharePartitionID
    let offset: Int64
    let deliveryCount: Int16
    let name: String
    let input: [UInt8]
    let variables: [String]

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
            tasks.append(
                QueueTask(
                    partition: delivery.partition, offset: record.offset.value, deliveryCount: deliveryCount,
                    name: "\(place)@\(record.offset.value)", input: input,
                    variables: variables.map { TaskProcess.variablePrefix + $0 }))
        }
        return tasks
    }

    func acknowledgement(_ kind: ShareAcknowledgement.Kind) -> ShareAcknowledgement {
        ShareAcknowledgement(kind, offset...offset, in: partition)
    }
}
