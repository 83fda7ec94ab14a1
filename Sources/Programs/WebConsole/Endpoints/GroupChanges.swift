import Client
import ClientRuntime
import Loops
import Messages
import Server
import Vocabulary

struct GroupChanges {
    private let call: APICall
    private let queries: GroupQueries
    private var subject: String { "group \(queries.id)" }

    init(_ call: APICall) { (self.call, queries) = (call, GroupQueries(call: call)) }

    func delete() throws -> HTTPServer.Answer {
        guard queries.hasCoordinators else { throw APIError(.groupIdNotFound, about: subject) }
        var request = DeleteGroupsRequest()
        request.groupsNames = [queries.id]
        for result in try call.kafka.callWithRetries(request).results {
            try APIError.check(result.errorCode, about: subject)
        }
        return .done
    }

    func previewReset() throws -> JSON {
        let (partitions, target) = (PartitionQueries(call), call.body["to"]?.string ?? "")
        for field in ["offset", "timestamp"] where (call.body[field] != nil) != (target == field) {
            throw APIError.invalid(
                "body.\(field) is required if body.to is \(field), and not allowed otherwise.")
        }
        let committed =
            queries.hasCoordinators
            ? try queries.committedOffsets(of: [queries.id])[queries.id.exact]?.get() ?? [:] : [:]
        let places = try places(ofGroupWith: committed)
        let starts = try partitions.offsets(of: places, at: PartitionQueries.earliest, isRequired: true)
        let ends = try partitions.offsets(of: places, at: PartitionQueries.latest, isRequired: true)
        let byTime = try call.body["timestamp"]?.integer.map {
            try partitions.offsets(of: places, at: $0, isRequired: true)
        }
        let items = try places.map { place -> JSON in
            guard let start = starts[place]?.offset, let end = ends[place]?.offset,
                byTime == nil || byTime?[place] != nil
            else {
                throw APIError(.leaderNotAvailable, about: "partition \(place)")
            }
            let found = byTime?[place].flatMap { $0.offset < 0 ? nil : $0.offset }
            let offset = target == "earliest" ? start : call.body["offset"]?.integer ?? found ?? end
            return [
                "topic": .string(place.topic), "partition": .of(place.partition),
                "committedOffset": .of(committed[place]),
                "offset": .int(min(max(offset, start), end)), "startOffset": .int(start),
                "endOffset": .int(end),
            ]
        }
        return ["items": .array(items)]
    }

    func commit() throws -> HTTPServer.Answer {
        var request = OffsetCommitRequest()
        request.groupId = queries.id
        // Everything is looked up first, so that a mistake in one entry changes nothing.
        for (name, entries) in Dictionary(
            grouping: call.body["offsets"]?.items ?? [], by: { $0["topic"]?.string ?? "" })
        {
            var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
            let known = try PartitionQueries(call).topic(name)
            topic.name = name
            topic.partitions = try entries.map { entry in
                var partition = OffsetCommitRequest.OffsetCommitRequestPartition()
                partition.partitionIndex = try known.place(entry["partition"]?.integer ?? 0).partition
                partition.committedOffset = entry["offset"]?.integer ?? 0
                return partition
            }
            request.topics.append(topic)
        }
        try queries.findCoordinator()
        if var denied = request.topics.first(where: { !call.allows(Access(.read, topic: $0.name)) }) {
            // The coordinator would commit the other topics. This request commits nothing, and audits the denial.
            denied.partitions = []
            request.topics = [denied]
            _ = try call.kafka.call(request)
            throw APIError(.topicAuthorizationFailed, about: "READ on topic \(denied.name)")
        }
        for topic in try call.kafka.callWithRetries(request).topics {
            for result in topic.partitions {
                let isActive = [.unknownMemberId, .illegalGeneration].contains(ErrorCode.of(result.errorCode))
                if isActive { throw APIError(.nonEmptyGroup, about: subject) }
                try APIError.check(
                    result.errorCode,
                    about: "the offset of \(subject) in \(topic.name)-\(result.partitionIndex)")
            }
        }
        return .done
    }

    private func places(ofGroupWith committed: [TopicPartition: Int64]) throws -> [TopicPartition] {
        if let name = call.body["topic"]?.string {
            let topic = try PartitionQueries(call).topic(name)
            return try call.body["partitions"].map {
                try Set($0.items.compactMap(\.integer)).sorted().map(topic.place)
            } ?? topic.places
        }
        guard call.body["partitions"] == nil else {
            throw APIError.invalid("body.partitions needs body.topic.")
        }
        let topics = try PartitionQueries(call).metadata(of: Set(committed.keys.map(\.topic)).sorted())
        if topics.isEmpty {
            throw APIError(
                .groupIdNotFound, "It has no committed offsets. Check its id, or name a topic.",
                about: subject)
        }
        return topics.flatMap(\.places).sorted()
    }
}
