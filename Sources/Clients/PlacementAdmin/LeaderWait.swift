import Admin
import Client
import Messages
package import Vocabulary

extension SurveyConnection {
    /// The metadata names a new leader before its handover has ended. Until then, only the old one may have the last
    /// records that were written with acks=1.
    /// - Returns: the partitions whose leader has not taken its role in time.
    package func awaitHandovers(of places: [TopicPartition], withinMs: Int64) throws -> [TopicPartition] {
        let deadline: Instant = currentTime.adding(milliseconds: withinMs)
        var pending: [TopicPartition] = places
        while !pending.isEmpty {
            try refresh(topics: Set(pending.map(\.topic)).sorted())
            let results = try OffsetOperations(self).list(
                pending, at: ListOffsetsRequest.earliest, withinMs: 1500)
            pending.removeAll { results[$0]?.map(\.offset) != .failure(.broker(.notLeaderOrFollower, nil)) }
            if currentTime >= deadline { break }
            if !pending.isEmpty { try pause() }
        }
        return pending
    }
}
