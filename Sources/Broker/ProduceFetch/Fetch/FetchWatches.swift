import BrokerRuntime
import Partitions
import Requests

/// Which fetches and fetch sessions of one loop wait for which partitions. A watch fires once.
final class FetchWatches {
    private let loop: LoopEnvironment
    /// Consumers wait for the high watermark.
    private var consumers: WaitLists<FetchInterest> = WaitLists()
    /// Followers wait for the log end offset.
    private var followers: WaitLists<FetchInterest> = WaitLists()
    private let servesFromFollowers: Bool

    init(loop: LoopEnvironment) {
        self.loop = loop
        servesFromFollowers = loop.broker.config.sendsConsumersToTheirRack
    }

    var followerCount: Int { followers.count }
    var consumerCount: Int { consumers.count }

    func hasFollowers(of partition: Partition) -> Bool {
        followers.count > 0 && !followers.isEmpty(for: partition)
    }

    /// A partition that changed since it was read is reported through the mailbox, so that a busy writer on
    /// another loop cannot keep this loop here.
    func watch(_ found: FetchFound, of set: FetchSet) {
        var changed: [Partition] = []
        for (slot, offset) in found.seen {
            guard let partition = set[slot].partition else { continue }
            let interest = FetchInterest(set: set, slot: slot)
            if set.follower != nil {
                if set[slot].place == nil { set[slot].place = followers.add(interest, for: partition) }
                if partition.awaitGrowth(by: loop.id, isReadFrom: servesFromFollowers) != offset {
                    changed.append(partition)
                }
            } else if set[slot].place == nil, set.wait != nil || !set[slot].isQueued {
                // A queued slot is read by the next request anyway, so it needs a watch only while a request waits.
                set[slot].place = consumers.add(interest, for: partition)
                if partition.await(by: loop.id) != offset { changed.append(partition) }
            }
        }
        if !changed.isEmpty {
            loop.post(Mail(set.follower == nil ? LogProgress.advanced(changed) : .grew(changed), to: loop.id))
        }
    }

    func remove(_ place: WaitLists<FetchInterest>.Place, of set: FetchSet) {
        if set.follower == nil { consumers.remove(place) } else { followers.remove(place) }
    }

    func removeAll(of set: FetchSet) { for place in set.takePlaces() { remove(place, of: set) } }

    /// - Returns: the waiting requests that must be read again, each once.
    func wakeConsumers(of partition: Partition) -> [FetchWait] {
        if consumers.count == 0 { return [] }
        var woken: [FetchWait] = []
        consumers.removeAll(for: partition) { wake($0, &woken) }
        return woken
    }

    func wakeFollowers(of partitions: [Partition]) -> [FetchWait] {
        var woken: [FetchWait] = []
        for partition in partitions {
            followers.removeAll(for: partition) { wake($0, &woken) }
        }
        return woken
    }

    private func wake(_ interest: FetchInterest, _ woken: inout [FetchWait]) {
        interest.set[interest.slot].place = nil
        interest.set.enqueue(interest.slot)
        guard let wait = interest.set.wait, !wait.isWoken else { return }
        wait.isWoken = true
        woken.append(wait)
    }
}
