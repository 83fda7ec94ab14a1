import Admin
import Client
import CommandSupport
import MirrorCopy
import Vocabulary

/// Copies the positions of share groups. No API exposes the state of single tasks, so the target delivers
/// everything from the oldest unfinished task on.
final class MirrorQueues {
    struct Queue {
        let name: String
        let hasMembersAtSource: Bool
        /// The source's oldest unfinished task in each mirrored partition.
        let starts: [TopicPartition: Int64]
        /// Offsets after these that the source has finished.
        let repeatedCount: Int64
        /// The target's positions that wait for the results of later tasks.
        var heldAt: [TopicPartition: Int64] = [:]
        /// Why the target's position is not up to date.
        var problem: String?
    }

    private let source: MirrorCluster
    private let target: MirrorCluster
    private let groups: MirrorGroups

    init(_ link: MirrorLink, groups: MirrorGroups) {
        (source, target, self.groups) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), groups
        )
    }

    /// A position on the target never moves back, because its workers may have started.
    /// - Parameter ends: the partitions to copy positions of, each with the end of its copy.
    /// - Parameter released: the newest positions whose results the target has.
    func copy(upTo ends: [TopicPartition: Int64], released: MirrorComparison.Positions) throws -> [Queue] {
        try groups.shareGroups.compactMap { name, hasMembers in
            let partitions = try self.partitions(of: name, source).filter { ends[$0.place] != nil }
            var (starts, repeated): ([TopicPartition: Int64], Int64) = ([:], 0)
            for partition in partitions {
                guard let start = partition.startOffset else { continue }
                starts[partition.place] = start
                let end = partition.endOffset ?? ends[partition.place]!
                repeated += max(0, end - start - (partition.lag ?? end - start))
            }
            if starts.isEmpty { return nil }
            var queue = Queue(
                name: name, hasMembersAtSource: hasMembers, starts: starts, repeatedCount: repeated)
            for (place, start) in starts {
                let limit = released[name.exact]?[place]?.offset ?? 0
                if limit < start { queue.heldAt[place] = limit }
            }
            do { try advance(queue, upTo: ends) } catch let error as MirrorError where !error.isUnreachable {
                queue.problem = error.message
            }
            return queue
        }
    }

    /// The start offsets of the source's share groups in either cluster.
    func positions(at side: MirrorCopier.Side) throws -> MirrorComparison.Positions {
        var found: MirrorComparison.Positions = [:]
        for (name, _) in groups.shareGroups {
            let starts = try partitions(of: name, side == .source ? source : target).compactMap { partition in
                partition.startOffset.map { (partition.place, CommittedOffset(offset: $0)) }
            }
            found[name.exact] = Dictionary(starts) { $1 }
        }
        return found
    }

    /// The same as `MirrorGroups.rewindOnTarget`, which must come first.
    func rewindOnTarget(to ends: [TopicPartition: Int64]) throws -> (moved: [String], unmatched: [String]) {
        let atSource = try positions(at: .source)
        var (moved, unmatched) = ([String](), Set<String>())
        // The list comes from the brokers that this connection knows.
        _ = try target.metadata()
        for name in try target.retrying({ try target.groups.list() }).filter({ $0.type == "share" }).map(\.id)
        {
            let changes = try partitions(of: name, target).compactMap {
                partition -> (TopicPartition, Int64)? in
                guard let own = partition.startOffset, let end = ends[partition.place] else { return nil }
                let other = atSource[name.exact]?[partition.place]?.offset
                if other == nil { unmatched.insert(name) }
                let (wanted, length) = (min(end, other ?? end), (partition.endOffset ?? end) - own)
                // Tasks after the start may be finished only on the target.
                let hasFinished = other != nil && (partition.lag ?? length) < length
                return own > wanted || hasFinished ? (partition.place, min(own, wanted)) : nil
            }
            if changes.isEmpty { continue }
            do { try setOffsets(of: name, to: changes) } catch let error as MirrorError
                where !error.isUnreachable
            {
                throw MirrorError(
                    "share group \(name) cannot be moved back (\(error.message)); stop its workers, and run the command again"
                )
            }
            moved.append(name)
        }
        return (moved, unmatched.sorted())
    }

    private func advance(_ queue: Queue, upTo ends: [TopicPartition: Int64]) throws {
        let current = Dictionary(try partitions(of: queue.name, target).map { ($0.place, $0.startOffset) }) {
            $1
        }
        let changes = queue.starts.sorted { $0.key < $1.key }
            .map { ($0.key, min(queue.heldAt[$0.key] ?? $0.value, ends[$0.key]!)) }
            .filter { place, offset in
                offset > (current[place] ?? nil) ?? -1
            }
        if !changes.isEmpty { try setOffsets(of: queue.name, to: changes) }
        // As after a reset on the source.
        if let place = queue.starts.filter({ (current[$0.key] ?? nil) ?? -1 > $0.value }).keys.min() {
            throw MirrorError(
                "its position in \(place) is later on the target than on the source; unless workers have run "
                    + "there, delete the group on the target to copy it again")
        }
    }

    private func setOffsets(of group: String, to changes: [(TopicPartition, Int64)]) throws {
        try target.retrying {
            if let refusal = try target.groups.setOffsets(ofShareGroup: group, to: changes) {
                throw ClientError.broker(refusal.code, refusal.message)
            }
        }
    }

    private func partitions(of group: String, _ cluster: MirrorCluster) throws -> [QueuePartition] {
        try cluster.retrying {
            let result = try cluster.groups.partitions(ofShareGroups: [group])[group]
            if case .failure(.broker(.groupIdNotFound, _)) = result { return [] }
            let partitions = try result?.mapError { $0.about("share group \(group)") }.get() ?? []
            // A partition with an error has no start offset, and would look unread.
            for code in partitions.map(\.error) where code != .none && code != .unknownTopicOrPartition {
                throw ClientError.broker(code, "share group \(group)")
            }
            return partitions
        }
    }
}
