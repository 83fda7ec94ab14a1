import Admin
import HTTPServing
import JSONValues
import Messages
import Metadata
import Vocabulary

struct TopicChanges {
    let call: APICall

    private var name: String { call.text("topic") ?? call.body["name"]?.string ?? "" }

    func create() throws -> JSON {
        let request = AdminRequests.createTopics(
            [name], partitions: Int32(call.body["partitions"]?.integer ?? -1),
            replicationFactor: Int16(call.body["replicationFactor"]?.integer ?? -1),
            configs: try configs().set, validateOnly: false, timeoutMs: KafkaSession.changeTimeoutMs)
        let result = try call.admin.call(request).topics[0]
        try APIError.check(result.errorCode, result.errorMessage, about: "topic \(name)")
        // The response has the counts only for a caller who may describe the configuration.
        // After a retry, it may also lack the id.
        let topic = call.image.topic(named: name)
        let id = result.topicId == .zero ? topic?.id ?? .zero : result.topicId
        let partitions = topic.map(call.image.partitions(of:))
        return [
            "name": .string(name), "id": .string(id.description),
            "partitions": .of(partitions?.count ?? Int(result.numPartitions)),
            "replicationFactor": .of(partitions?.first?.replicas.count ?? Int(result.replicationFactor)),
        ]
    }

    func alter() throws -> HTTPServer.Answer {
        let (places, changes) = (try PartitionQueries(call).topic().places, try configs())
        // Repeating a request is not an error.
        let count = call.body["partitions"]?.integer.flatMap { $0 == places.count ? nil : Int32($0) }
        let changesConfigs = !changes.set.isEmpty || !changes.delete.isEmpty
        let all: RetentionPreview.Changes =
            changes.set.map { ($0.name, $0.value) } + changes.delete.map { ($0, nil) }
        let objection: APIError? =
            call.body["force"]?.isTrue == true
            ? nil : try refusal(of: all, addsPartitions: count != nil, to: places)
        // Denials and invalid values come first, because forcing would not help.
        for validateOnly in objection != nil || count != nil && changesConfigs ? [true, false] : [false] {
            if let objection, !validateOnly { throw objection }
            if changesConfigs {
                var request = AdminRequests.alterTopicConfigs(name, set: changes.set, delete: changes.delete)
                request.validateOnly = validateOnly
                do { try call.admin.alter(request) } catch let error as ResourceError {
                    throw APIError(error.code, error.message, about: "topic \(name)")
                }
            }
            guard let count else { continue }
            var request = AdminRequests.createPartitions(
                name, count: count, timeoutMs: KafkaSession.changeTimeoutMs)
            request.validateOnly = validateOnly
            for result in try call.admin.call(request).results {
                try APIError.check(result.errorCode, result.errorMessage, about: "topic \(name)")
            }
        }
        return .done
    }

    private func refusal(
        of changes: RetentionPreview.Changes, addsPartitions: Bool, to places: [TopicPartition]
    )
        throws -> APIError?
    {
        let remedy: String = "Force the change (force) to proceed."
        if addsPartitions,
            let risk = try call.admin.riskOfAddingPartitions(to: name, with: places, changing: changes)
        {
            return APIError(409, "TOPIC_COMPACTED", "Nothing was changed, because \(risk). \(remedy)")
        }
        let preview: RetentionPreview = try RetentionPreview(
            of: changes, at: .topic, topics: [name], call.admin)
        let losses: [String] = preview.setsOnlyLimits ? [] : try preview.losses(at: call.now) { _ in places }
        if losses.isEmpty { return nil }
        return APIError(
            409, "DELETES_RECORDS",
            "Nothing was changed, because \(losses.joined(separator: ", and ")). \(remedy)")
    }

    func delete() throws -> HTTPServer.Answer {
        if TopicName.isInternal(name) {
            throw APIError.invalid(
                "\(name) holds the state of groups or transactions, and cannot be deleted over HTTP.")
        }
        for result in try call.admin.call(
            AdminRequests.deleteTopics([name], timeoutMs: KafkaSession.changeTimeoutMs)
        ).responses {
            try APIError.check(result.errorCode, result.errorMessage, about: "topic \(name)")
        }
        return .done
    }

    private func configs() throws -> (set: [(name: String, value: String)], delete: [String]) {
        var changes: (set: [(name: String, value: String)], delete: [String]) = ([], [])
        for (name, value) in call.body["configs"]?.members ?? [] {
            guard name.utf8.count <= 1000 else {
                throw APIError.invalid("A name in body.configs is longer than 1000 bytes.")
            }
            switch value {
            case .null: changes.delete.append(name)
            default:
                changes.set.append(
                    (name, value.string ?? value.integer.map(String.init) ?? "\(value.isTrue)"))
            }
        }
        return changes
    }
}
