import Client
import Vocabulary

/// Keeps a `ConsumerClient` reading what `AssignedPartitions` needs, through truncations and re-created topics.
final class PartitionFetcher {
    /// An earlier id that so many metadata responses report in a row is the current one after all.
    private static let staleViewsMax: Int = 30

    private let settings: ConsumerSettings
    private let partitions: AssignedPartitions
    private let reports: SessionReports
    /// A broker with stale metadata may still report one of these.
    private var seenIDs: Set<TopicID> = []
    private var staleViews: [String: Int] = [:]
    private var missing: Set<String> = []
    private var unlocated: Set<TopicPartition> = []
    private var unaccepted: Set<TopicPartition> = []
    /// These wait until the application has processed the records before them.
    private var failures: [TopicPartition: (error: ClientError, offset: Int64)] = [:]
    private var failed: [TopicPartition] = []

    init(_ settings: ConsumerSettings, _ partitions: AssignedPartitions, _ reports: SessionReports) {
        (self.settings, self.partitions, self.reports) = (settings, partitions, reports)
    }

    var hasFailures: Bool { !failures.isEmpty }

    func adopt(_ view: ClusterView, topics: [String]) {
        for name in topics {
            guard let topic = view.topics[name],
                topic.error == .none || topic.error == .unknownTopicOrPartition
            else { continue }
            partitions.notePartitionCount(topic.partitions.count, of: name)
            let known = partitions.topicIDs[name]
            if topic.error != .none {
                if known != nil, missing.insert(name).inserted { reports.warn(.topicMissing(name)) }
                continue
            }
            missing.remove(name)
            let count = staleViews.removeValue(forKey: name) ?? 0
            guard topic.id == .zero ? known == nil : topic.id != known else { continue }
            guard known == nil || !seenIDs.contains(topic.id) || count == Self.staleViewsMax else {
                staleViews[name] = count + 1
                continue
            }
            seenIDs.insert(topic.id)
            if known ?? .zero != .zero { reports.warn(.topicRecreated(name)) }
            partitions.noteID(topic.id, of: name)
        }
    }

    /// An application that continues after an error gets it again, for as long as its cause lasts.
    func retryFailed() { for place in exchange(&failed, with: []) { partitions.restart(place) } }

    /// - Returns: the errors for the application.
    func synchronize(_ client: inout ConsumerClient, at now: Instant) -> [SessionError] {
        for (place, error) in client.takeFailures() {
            failures[place] = (error, client.consumer.position(of: place)?.value ?? -1)
        }
        for (place, offset) in client.takeUnverified() {
            reports.warn(.positionUnverified(place, offset: offset.value))
        }
        for (place, end) in client.takeTruncations() {
            guard let position = partitions.current(place)?.position else { continue }
            reports.warn(.truncated(place, offset: end.value))
            if position.offset > end.value {
                partitions.move(
                    place, to: .offset(end), isSought: false,
                    leaderEpoch: client.consumer.leaderEpoch(of: place))
            } else {
                partitions.restart(place)
            }
        }
        if partitions.hasRoom { for chunk in client.takeChunks() { partitions.add(chunk) } }
        for place in unlocated {
            guard let next = client.consumer.position(of: place) else { continue }
            partitions.didLocate(
                place, at: client.consumer.chunks.first { $0.place == place }?.from ?? next,
                leaderEpoch: client.consumer.leaderEpoch(of: place))
            unlocated.remove(place)
        }
        for place in unaccepted where client.consumer.isAccepted(place) {
            partitions.current(place)?.didFetch(leaderEpoch: client.consumer.leaderEpoch(of: place))
            unaccepted.remove(place)
        }
        let errors = failures.keys.sorted().compactMap(handleFailure)
        for (place, progress) in partitions.takeChanges() {
            client.unassign(place)
            failures[place] = nil
            unlocated.remove(place)
            unaccepted.remove(place)
            guard let progress else { continue }
            unaccepted.insert(place)
            let (position, id) = (progress.position, partitions.topicIDs[place.topic])
            client.consumer.assign(
                place, from: position.map { .offset(Offset($0.offset)) } ?? progress.start,
                until: settings.ends.map { $0[place].map(ReadStop.atEndOr) ?? .atEnd } ?? .never,
                topicID: id == .zero ? nil : id, leaderEpoch: position?.leaderEpoch ?? -1)
            client.expedite(place, at: now)
            if position == nil { unlocated.insert(place) }
        }
        return errors
    }

    private func handleFailure(of place: TopicPartition) -> SessionError? {
        guard let (error, offset) = failures[place], let progress = partitions.current(place),
            !progress.isHeld,
            progress.position?.offset ?? .max >= offset
        else { return nil }
        failures[place] = nil
        guard error == .broker(.offsetOutOfRange, nil), settings.continuesAfterDeletedRecords,
            !progress.isSought
        else {
            if settings.ends == nil { failed.append(place) }
            return .partition(place, error)
        }
        reports.warn(.offsetGone(place, offset: offset))
        partitions.move(place, to: .beginning, isSought: false)
        return nil
    }
}
