import Admin
import BrokerRuntime
import ClientRuntime
import JSONValues
import Messages
import Metadata
import Server
import Vocabulary

struct GroupViews {
    private typealias Position = (place: TopicPartition, committed: Int64?)

    let call: APICall
    private var queries: GroupQueries { GroupQueries(call: call) }

    func list() throws -> JSON {
        var listed = try queries.list()
        // The metrics name only groups that have a lag.
        if call.text("topic") != nil || call.caller.isRestricted {
            let (topic, details) = (call.text("topic"), try details(of: listed.map(\.id)))
            listed = listed.filter {
                details[$0.id.exact]?.positions.contains { $0.place.topic == topic ?? $0.place.topic }
                    == true
            }
        }
        let page = call.page(listed, key: \.id)
        let details = try details(of: page.items.map(\.id))
        let lags = try GroupLags(details.values.flatMap(\.positions), PartitionQueries(call))
        return page.json { group in
            let own = details[group.id.exact]
            let head: JSON = ["id": .string(group.id)]
            return head.adding(
                call.unlessRestricted([
                    "type": .string(group.type), "state": .string(group.state),
                    "members": .of(own?.group.members.count),
                ])
            ).adding(Self.totals(of: own?.positions, lags))
        }
    }

    func describe() throws -> JSON {
        let (group, positions) = try named(withHistory: true)
        let rebalances = group.rebalances.reversed().map {
            ["epoch": .of($0.epoch), "time": .int($0.time), "cause": .string($0.cause)] as JSON
        }
        let head: JSON = ["id": .string(group.name)]
        return head.adding(
            call.unlessRestricted([
                "type": .string(group.type), "state": .string(group.state),
                "members": .of(group.members.count),
                "assignor": .string(group.assignor), "epoch": .of(group.epoch),
                "rebalances": .array(rebalances), "problem": .of(group.problem),
            ])
        ).adding(Self.totals(of: positions, try GroupLags(positions, PartitionQueries(call))))
            .adding(try TrafficEndpoints(call: call).backlog(of: group.name))
    }

    func members() throws -> JSON {
        let shareGroup = queries.hasCoordinators ? try queries.describeShareGroups([queries.id]) : [:]
        var group = try (try? shareGroup[queries.id.exact]?.get()) ?? named().group
        let image = call.image
        group.removeMissingPartitions { $0.partition < image.topic(named: $0.topic)?.partitionCount ?? 0 }
        return call.page(group.members, key: \.id, searching: { "\($0.id) \($0.client) \($0.host)" })
            .json { member in
                let assignment = Dictionary(grouping: member.partitions, by: \.topic).sorted {
                    $0.key < $1.key
                }.map { topic, places -> JSON in
                    ["topic": .string(topic), "partitions": .of(places.map(\.partition).sorted())]
                }
                return [
                    "id": .string(member.id), "instanceId": .of(member.instance),
                    "clientId": .string(member.client), "host": .string(member.host),
                    "assignment": .array(assignment), "streams": member.streams?.json ?? .null,
                ]
            }
    }

    func offsets() throws -> JSON {
        let (group, positions) = try named()
        let page = call.page(
            positions, key: { "\($0.place.topic) \(sortKey($0.place.partition))" }, searching: \.place.topic)
        let lags = try GroupLags(page.items, PartitionQueries(call))
        let members = call.caller.isRestricted ? [] : group.members
        let owners = Dictionary(members.flatMap { member in member.partitions.map { ($0, member) } }) {
            first, _ in first
        }
        return page.json { place, committed in
            let lag = lags.lag(in: place, committed: committed)
            return [
                "topic": .string(place.topic), "partition": .of(place.partition),
                "committedOffset": .of(committed), "endOffset": .of(lag?.end),
                "lagRecords": .of(lag?.records), "lagSeconds": .of(lag?.seconds),
                "memberId": .of(owners[place]?.id), "clientId": .of(owners[place]?.client),
            ]
        }
    }

    private func named(withHistory: Bool = false) throws -> (group: DescribedGroup, positions: [Position]) {
        guard queries.hasCoordinators else { throw APIError(.groupIdNotFound, about: "group \(queries.id)") }
        let group = try queries.group(withHistory: withHistory)
        return (
            group,
            positions(
                of: group, try queries.committedOffsets(of: [group.name])[group.name.exact]?.get() ?? [:])
        )
    }

    /// Without the groups that the caller may list but not describe, and those whose coordinator is unavailable.
    private func details(of ids: [String]) throws -> [ExactText: (
        group: DescribedGroup, positions: [Position]
    )] {
        let ids = ids.filter { call.allows(Access(.describe, group: $0)) }
        let offsets = try queries.committedOffsets(of: ids)
        return try queries.describe(ids).compactMapValues { result in
            guard let group = try? result.get(), let committed = try? offsets[group.name.exact]?.get() else {
                return nil
            }
            return (group, positions(of: group, committed))
        }
    }

    /// All partitions of the group's topics: one without a commit may be the one that nobody reads.
    private func positions(of group: DescribedGroup, _ committed: [TopicPartition: Int64]) -> [Position] {
        let image = call.image
        let topics = Set(committed.keys.map(\.topic) + group.topicsRead.map(\.text))
        return topics.filter { call.allows(Access(.describe, topic: $0)) }.flatMap { name in
            (0..<(image.topic(named: name)?.partitionCount ?? 0)).map {
                TopicPartition(topic: name, partition: $0)
            }.map { ($0, committed[$0]) }
        }
    }

    private static func totals(of positions: [Position]?, _ lags: GroupLags) -> JSON {
        let known = (positions ?? []).compactMap { lags.lag(in: $0.place, committed: $0.committed) }
        let isComplete = known.count == positions?.count
        let ages = known.filter { $0.records > 0 }.map(\.seconds)
        return [
            "topics": .array(Set((positions ?? []).map(\.place.topic)).sorted().map(JSON.string)),
            "lagRecords": isComplete ? .int(known.reduce(0) { $0 &+ $1.records }) : .null,
            "lagSeconds": !isComplete ? .null : ages.isEmpty ? .number(0) : .of(ages.compactMap { $0 }.max()),
        ]
    }
}
