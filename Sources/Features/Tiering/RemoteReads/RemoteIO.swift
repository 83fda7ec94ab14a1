package import BrokerRuntime
import CommitLog
import Configuration
package import Metadata
package import Partitions
package import Ports
package import RemoteLog
import Requests
package import Vocabulary

/// One loop's requests to the object store. No thread waits for them.
package final class RemoteIO {
    package typealias Schedule = (Instant, @escaping () -> Void) -> Void

    /// The loop does not touch what `body` captures until the work returns.
    private final class Operation<Value>: Work, @unchecked Sendable {
        let objects: RemoteObjects
        let place: WorkPlace
        private(set) var result: Result<Value, RemoteError> = .failure(.pending)
        private let body: (RemoteObjects) throws(RemoteError) -> Value

        init(
            _ objects: RemoteObjects, in place: WorkPlace,
            _ body: @escaping (RemoteObjects) throws(RemoteError) -> Value
        ) {
            (self.objects, self.place, self.body) = (objects, place, body)
        }

        func step() -> Bool {
            do { result = .success(try body(objects)) } catch { result = .failure(error) }
            guard case .failure(.pending) = result else { return false }
            return objects.wanted.isEmpty && objects.readAhead.isEmpty
        }
    }

    /// While the cache is full of unread data, or the rate limit is reached.
    package static let retryMs: Int64 = 20

    private let loop: LoopID
    private let broker: Broker
    package let storage: RemoteStorage
    private let turn: LoopTurn
    private let work: BackgroundWork
    private let schedule: Schedule
    private var outageLine: RepeatedLine = RepeatedLine()
    private var lossLine: RepeatedLine = RepeatedLine()

    package init(
        loop: LoopID, broker: Broker, storage: RemoteStorage, turn: LoopTurn, work: BackgroundWork,
        schedule: @escaping Schedule
    ) {
        self.storage = storage
        (self.loop, self.broker, self.turn, self.work, self.schedule) = (loop, broker, turn, work, schedule)
    }

    private var now: Instant { turn.now.instant }

    // MARK: - Requests

    /// - Parameter decode: runs on the store's thread.
    package func send<Value: Sendable>(
        _ operation: ObjectRequest.Operation, at url: String? = nil, partSizes: [Int] = [],
        decode: @escaping @Sendable (ObjectResponse) -> Result<Value, ObjectError>,
        completion: @escaping (Result<Value, ObjectError>) -> Void
    ) {
        let (callback, remote) = (LoopCallback(on: loop, completion), storage)
        turn.emit(
            .object(ObjectRequest(operation, at: url, partSizes: partSizes)) { result in
                remote.count { counters in
                    counters.requests += 1
                    switch (operation, result) {
                    case (_, .failure): counters.failedRequests += 1
                    case (.put(_, let bytes), _): counters.uploadedBytes += UInt64(bytes.count)
                    case (.delete(let keys), _): counters.deletedObjects += UInt64(keys.count)
                    case (_, .success(let response)): counters.downloadedBytes += UInt64(response.byteCount)
                    }
                }
                return callback.mail(result.flatMap(decode))
            })
    }

    package func send(
        _ operation: ObjectRequest.Operation, at url: String? = nil,
        completion: @escaping (ObjectResult) -> Void
    ) {
        send(operation, at: url, decode: { .success($0) }, completion: completion)
    }

    // MARK: - Cached reads

    package func makeObjects() -> RemoteObjects { RemoteObjects(storage.cache, now: now) }

    /// Calls `body` in the work pool until it does not throw `pending`, and loads what it wants in between.
    package func run<Value>(
        _ body: @escaping (RemoteObjects) throws(RemoteError) -> Value,
        completion: @escaping (Result<Value, RemoteError>) -> Void
    ) {
        run(in: .shared, body, completion: completion)
    }

    package func run<Value>(
        in place: WorkPlace, _ body: @escaping (RemoteObjects) throws(RemoteError) -> Value,
        completion: @escaping (Result<Value, RemoteError>) -> Void
    ) {
        resume(Operation(makeObjects(), in: place, body), completion)
    }

    private func resume<Value>(
        _ operation: Operation<Value>, _ completion: @escaping (Result<Value, RemoteError>) -> Void
    ) {
        let objects = operation.objects
        if let item = objects.wanted.first {
            let isLoading = load(item, from: objects.sources) { [unowned self] in
                objects.pin(item, $0, now: now)
                resume(operation, completion)
            }
            if !isLoading {
                schedule(now.adding(milliseconds: Self.retryMs)) { [unowned self] in
                    resume(operation, completion)
                }
            }
            return readAhead(for: objects)
        }
        readAhead(for: objects)
        work.run(operation, in: operation.place) { [unowned self] in
            if case .failure(.pending) = operation.result { return resume(operation, completion) }
            readAhead(for: objects)
            if case .failure(.store(let error)) = operation.result { report(error) }
            completion(operation.result)
        }
    }

    package func readAhead(for objects: RemoteObjects) {
        var run: [RemoteItem] = []
        for item in exchange(&objects.readAhead, with: []) {
            let admission = admit(item, waiter: nil)
            if case .refused = admission { break }
            guard case .admitted = admission else { continue }
            if let last = run.last, !item.follows(last) || run.count >= objects.blocksPerRequest {
                download(exchange(&run, with: []), from: objects.sources)
            }
            run.append(item)
        }
        if !run.isEmpty { download(run, from: objects.sources) }
    }

    /// - Returns: false if the caller must try again later. `completion` is not called then.
    package func load(
        _ item: RemoteItem, from sources: [RemoteSource]? = nil, completion: ((RemoteCache.Loaded) -> Void)?
    ) -> Bool {
        let waiter = completion.map { LoopCallback(on: loop, $0) }
        switch admit(item, waiter: waiter) {
        case .refused: return false
        case .loading: break
        case .cached(let loaded): if let waiter { turn.emit(.post(waiter.mail(loaded))) }
        case .admitted: download([item], from: sources)
        }
        return true
    }

    private func admit(_ item: RemoteItem, waiter: LoopCallback<RemoteCache.Loaded>?) -> RemoteCache.Admission
    {
        let (remote, isLimited) = (storage, loop != .control && item.hasRecords)
        let admission = remote.cache.admit(
            item, waiter: waiter, mayDownload: !isLimited || remote.fetchRate.nextFree(after: now) == nil,
            now: now)
        if isLimited, case .admitted = admission { remote.fetchRate.charge(item.range.bytes.count, at: now) }
        return admission
    }

    /// Gets adjacent items with one request. A corrupt one does not fail the others.
    private func download(_ items: [RemoteItem], from sources: [RemoteSource]?) {
        let (remote, first, sizes) = (storage, items[0], items.map(\.range.bytes.count))
        let source = (sources ?? broker.topology.current().image.remote.sources).first {
            $0.history == first.name.history
        }
        let url = sources == nil ? source.map(remote.located)?.url : source?.url
        let range = first.storedBytes.lowerBound..<items[items.count - 1].storedBytes.upperBound
        send(.get(first.key, range), at: url, partSizes: sizes) { response in
            .success(zip(items, response.parts(of: sizes)).map { $0.decode($1) })
        } completion: { [unowned self] (result: Result<[RemoteCache.Loaded], ObjectError>) in
            for (index, item) in items.enumerated() {
                let loaded = result.flatMap { $0[index] }
                if sources == nil, let source, case .failure = loaded { remote.noteFailedRead(in: source) }
                for case let waiter as LoopCallback<RemoteCache.Loaded> in remote.cache.complete(
                    item, with: loaded, now: now)
                {
                    turn.emit(.post(waiter.mail(loaded)))
                }
            }
        }
    }

    /// Clients see only an error code. The control loop logs its own failures.
    package func report(_ error: ObjectError) {
        guard loop != .control else { return }
        if error.isDataLoss { storage.count { $0.lostReads += 1 } }
        guard let count = error.isDataLoss ? lossLine.occurred(at: now) : outageLine.occurred(at: now) else {
            return
        }
        turn.log(
            error.isDataLoss ? .error : .warning,
            error.isDataLoss
                ? "Remote data is missing or corrupt. If 'needletail cluster status' accepts the store, put the object back or skip it with 'needletail topic trim'."
                : "Cannot read from the object store.",
            [("reason", error.description), ("reads", "\(count)")])
    }
}

extension RemoteError {
    /// What a client is told.
    package var code: ErrorCode {
        switch self {
        case .local(.stale), .local(.offsetOutOfRange): .notLeaderOrFollower
        default: .kafkaStorageError
        }
    }
}

extension LoopEnvironment {
    package var remote: RemoteIO { registry.part() }
}
