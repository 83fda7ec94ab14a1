import BrokerRuntime
import CommitLog
import Configuration
import Metadata
import Partitions
import Ports
import Records
import RemoteLog
import RemoteReads
import Requests
import Vocabulary

/// The state of a Fetch request that reads from the bucket.
struct RemoteFetch {
    /// Until when it waits if it has nothing else to return.
    var deadline: Instant?
    var loading: Set<RemoteItem> = []
    /// The records that it has wanted since it last read its partitions.
    var loadingBytes: Int = 0
    /// The cache forgets a failure sooner than the request may wait.
    var failures: [Int: (offset: Offset, error: ObjectError)] = [:]
}

/// Serves the partitions of a consumer's fetch whose records are in the bucket.
struct RemoteFetches {
    /// A client that does not wait takes an empty response for the end of the log. It gets an error after this time.
    private static let immediateWaitMs: Int64 = 5000

    let loop: LoopEnvironment

    /// These records are copied into the response. Each takes a part of the memory that is left, so that clients which
    /// do not read leave some for the others.
    private var responseBytesMax: Int { loop.broker.memory.responses.freeBytes / 4 }

    /// Adds the partition's records or its error, or begins to load them.
    /// - Returns: whether there were records.
    func collect(
        _ read: Partition.Read, _ slot: Int, of wait: FetchWait, maxBytes: Int, minOneBatch: Bool,
        into found: inout FetchFound
    ) -> Bool {
        let (entry, objects) = (wait.set[slot], loop.remote.makeObjects())
        var part = FetchFound.Part(slot: slot, read: read)
        defer { loop.remote.readAhead(for: objects) }
        do throws(RemoteError) {
            if let failure = wait.remote.failures[slot], failure.offset == entry.fetchOffset {
                throw .store(failure.error)
            }
            let room: Int = responseBytesMax - found.byteCount
            if room <= 0, !minOneBatch { return false }
            if room <= 0 {
                found.recheckAt = Instant.earliest(
                    found.recheckAt, loop.now.adding(milliseconds: RemoteIO.retryMs))
                throw .pending
            }
            let remote = try reader(of: entry, objects)
            let batches = try remote.batches(
                from: entry.fetchOffset, maxBytes: min(maxBytes, room),
                stepBytes: min(Int(entry.maxBytes), wait.maxBytes), minOneBatch: minOneBatch,
                tellsAborted: wait.isolation == .readCommitted)
            (part.records, part.read.aborted) = (batches.pieces, batches.aborted)
            // Compaction had removed everything up to the local log.
            if part.records.isEmpty, minOneBatch {
                part.records = [
                    gapBatches(entry.fetchOffset.value..<remote.bound.value, leaderEpoch: -1)[...]
                ]
            }
            if EmptyBatches.areHidden(from: wait) { EmptyBatches.hide(inRemote: &part, of: wait) }
            if part.byteCount == 0 { return false }
            (found.byteCount, found.isDue) = (found.byteCount + part.byteCount, true)
        } catch {
            switch error {
            case .pending:
                guard load(objects.wanted, slot, for: wait, &found), wait.maxWaitMs <= 0 else { return false }
            // This does not end the wait, or the client would poll its other partitions in a tight loop.
            case .store(let cause):
                wait.remote.failures[slot] = (entry.fetchOffset, cause)
                loop.remote.report(cause)
            case .local: found.isDue = true
            }
            part.read.error = loop.remote.clientError(for: error)
        }
        found.parts.append(part)
        return !part.records.isEmpty
    }

    private func reader(of entry: FetchSet.Entry, _ objects: RemoteObjects) throws(RemoteError)
        -> RemoteReader
    {
        guard let partition = entry.partition, let local = partition.reader,
            let remote = try TieredReader(partition, local).remote(at: entry.fetchOffset, objects)
        else { throw .local(.stale) }
        return remote
    }

    /// - Returns: whether the request has waited long enough.
    private func load(_ items: [RemoteItem], _ slot: Int, for wait: FetchWait, _ found: inout FetchFound)
        -> Bool
    {
        let deadline = wait.remote.deadline ?? loop.now.adding(milliseconds: waitMs(of: wait))
        wait.remote.deadline = deadline
        if !startLoads(of: items, slot, for: wait) {
            found.recheckAt = Instant.earliest(
                found.recheckAt, loop.now.adding(milliseconds: RemoteIO.retryMs))
        }
        guard loop.now < deadline else { return true }
        (found.awaitsRemote, found.recheckAt) = (true, Instant.earliest(found.recheckAt, deadline))
        return false
    }

    /// - Returns: false if the cache or the rate limit refused an item.
    private func startLoads(of items: [RemoteItem], _ slot: Int, for wait: FetchWait) -> Bool {
        var isAdmitted = true
        for item in items where !wait.remote.loading.contains(item) {
            // Partitions that the response has no room for load on a later request.
            if item.hasRecords, wait.remote.loadingBytes > min(wait.maxBytes, responseBytesMax) { continue }
            let isLoading = loop.remote.load(item) {
                [weak wait, unowned loop, offset = wait.set[slot].fetchOffset] loaded in
                guard let wait, !wait.isComplete else { return }
                wait.remote.loading.remove(item)
                if case .failure(let error) = loaded {
                    wait.remote.failures[slot] = (offset, error)
                } else if !item.hasRecords {
                    RemoteFetches(loop: loop).continueLoading(slot, for: wait)
                }
                if wait.remote.loading.isEmpty || loop.now >= wait.remote.deadline ?? loop.now {
                    wait.resume()
                }
            }
            if isLoading { wait.remote.loading.insert(item) } else { isAdmitted = false }
        }
        for item in items where item.hasRecords { wait.remote.loadingBytes += item.range.bytes.count }
        return isAdmitted
    }

    /// Follows an index to its records. Partitions need different numbers of round trips, so reading them all again
    /// now would end the request with only the fastest. The next read handles errors and refusals.
    private func continueLoading(_ slot: Int, for wait: FetchWait) {
        guard wait.set.entries.indices.contains(slot), let entry = wait.set.entries[slot] else { return }
        let objects = loop.remote.makeObjects()
        _ = try? reader(of: entry, objects).batches(
            from: entry.fetchOffset, maxBytes: 0, stepBytes: min(Int(entry.maxBytes), wait.maxBytes),
            minOneBatch: false,
            tellsAborted: wait.isolation == .readCommitted)
        _ = startLoads(of: objects.wanted, slot, for: wait)
        loop.remote.readAhead(for: objects)
    }

    private func waitMs(of wait: FetchWait) -> Int64 {
        max(
            loop.configs[TieringProperties.fetchMaxWaitMs],
            wait.maxWaitMs <= 0 ? Self.immediateWaitMs : 0)
    }
}
