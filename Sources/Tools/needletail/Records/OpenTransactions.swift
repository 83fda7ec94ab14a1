import Admin
import Client
import ClientRuntime
import CommandSupport
import Messages
import Vocabulary

/// The transactions that are open when `consume` starts. A read_committed consumer stops before the first of them,
/// although committed records may follow it.
struct OpenTransactions {
    /// Enough for the transactions of a running application, which always has one open.
    private static let waitMs: Int64 = 3000
    private static let lookupMs: Int64 = 2000

    /// Of each partition with such a transaction, the offset up to which the command should have read.
    private var ends: [TopicPartition: Int64] = [:]

    /// Waits briefly for them to end. A partition that cannot be looked up is left to the consumer, which reports it.
    /// - Parameter limits: where `--until` stops the partitions.
    init(in places: [TopicPartition], before limits: [TopicPartition: Offset], _ session: AdminSession) throws
    {
        func offsets(of places: [TopicPartition], readsCommitted: Bool) throws -> [TopicPartition: Int64] {
            try OffsetOperations(session).list(
                places, at: ListOffsetsRequest.latest, readsCommitted: readsCommitted, withinMs: Self.lookupMs
            ).compactMapValues { try? $0.get().offset }
        }
        for (place, end) in try offsets(of: places, readsCommitted: false) {
            ends[place] = min(end, limits[place]?.value ?? end)
        }
        let deadline: Instant = now().adding(milliseconds: Self.waitMs)
        while !ends.isEmpty {
            let stable: [TopicPartition: Int64] = try offsets(of: Array(ends.keys), readsCommitted: true)
            ends = ends.filter { place, end in stable[place].map { $0 < end } ?? false }
            if ends.isEmpty || now() >= deadline { break }
            try session.pause()
        }
    }

    /// - Parameter position: the next offset to read, or nil for a partition that the command does not read.
    func problems(position: (TopicPartition) -> Int64?) -> [String] {
        ends.sorted { $0.key < $1.key }.compactMap { place, end in
            guard let offset = position(place), offset < end else { return nil }
            return
                "\(place): offsets \(offset) to \(end - 1) were not read, because a transaction is open there; "
                + "run the command again when it has ended (see 'needletail transaction list'), or pass --uncommitted"
        }
    }
}
