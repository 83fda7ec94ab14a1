import HTTPClients
import Platform
package import Ports
import Vocabulary

/// Runs requests to S3 or to a directory on threads that start on demand and end when idle.
/// A completion never runs inside `submit`.
package final class PooledObjectStore: ObjectStore {
    private struct Timer {
        var isRunning: Bool = false
        /// The completions of requests that found their queue full.
        var rejected: [@Sendable (ObjectResult) -> Void] = []
    }

    private let settings: StoreSettings
    private let s3: Result<S3Client, ObjectError>
    private let temporaryFiles: TemporaryFiles = TemporaryFiles()
    private let reads: RequestLane = RequestLane("store-get", threadsMax: 32)
    /// Hashing an upload takes tens of milliseconds, which must not delay a data loop.
    private let others: RequestLane = RequestLane("store-other", threadsMax: 32, isBackground: true)
    private let gate: CompletionGate = CompletionGate()
    private let timer: Monitor<Timer> = Monitor(Timer())

    package init(_ settings: StoreSettings) {
        self.settings = settings
        s3 = settings.s3.map { S3Client($0, timeoutMs: settings.timeoutMs) }
    }

    package func submit(_ request: ObjectRequest, completion: @escaping @Sendable (ObjectResult) -> Void) {
        let action = Self.describe(request.operation)
        let job = RequestLane.Job(
            deadline: Deadline(timeoutMs: settings.timeoutMs),
            work: { [self] deadline in Result { () throws(ObjectError) in try perform(request, deadline) } },
            completion: { [gate] result in
                gate.run { completion(result.mapError { ObjectError($0.reason, "cannot \(action): \($0)") }) }
            })
        let lane = if case .get = request.operation { reads } else { others }
        let isQueued = lane.enqueue(job)
        let wasRunning = timer.withLock { timer in
            if !isQueued { timer.rejected.append(job.completion) }
            return exchange(&timer.isRunning, with: true)
        }
        if !wasRunning { HostThread.startWithoutSignals("store-timer") { [self] in runTimer() } }
        if !isQueued { timer.wakeOne() }
    }

    /// Abandons all requests. Waits only for completions that are already running, so do not hold a lock that they take.
    package func stop() {
        reads.stop()
        others.stop()
        gate.close()
    }

    private func perform(_ request: ObjectRequest, _ deadline: Deadline) throws(ObjectError) -> ObjectResponse
    {
        try ObjectKey.validate(request.operation)
        var location = settings.location
        if let url = request.url { location = try StoreLocation(url) }
        switch location {
        case .bucket(let name, let prefix):
            return try S3Store(client: s3.get(), bucket: name, root: prefix, deadline: deadline).perform(
                request)
        case .directory(let path):
            return try FileStore(root: path, temporaryFiles: temporaryFiles, deadline: deadline).perform(
                request.operation)
        }
    }

    private func runTimer() {
        while true {
            let next = SystemClock.instant().adding(milliseconds: Deadline.sliceMs)
            let rejected = timer.wait(by: next) {
                $0.rejected.isEmpty ? nil : exchange(&$0.rejected, with: [])
            }
            for completion in rejected ?? [] {
                completion(.failure(ObjectError(.unavailable, "too many requests are waiting for the store")))
            }
            reads.failOverdueJobs()
            others.failOverdueJobs()
            if hasWork { continue }
            if case .success(let client) = s3 { client.closeIdleConnections() }
            timer.withLock { $0.isRunning = false }
            // A request that arrived since the last check may rely on this thread.
            guard hasWork, !timer.withLock({ exchange(&$0.isRunning, with: true) }) else { return }
        }
    }

    private var hasWork: Bool {
        reads.hasThreads || others.hasThreads || timer.withLock { !$0.rejected.isEmpty }
    }

    private static func describe(_ operation: ObjectRequest.Operation) -> String {
        switch operation {
        case .get(let key, _): "read \(key)"
        case .put(let key, _): "write \(key)"
        case .delete(let keys):
            keys.count == 1 ? "delete \(keys[0])" : "delete \(keys.count) keys from \(keys.first ?? "")"
        case .list(let prefix, _), .listDirectories(let prefix):
            "list \(prefix.isEmpty ? "the store" : prefix)"
        }
    }
}

extension ObjectStore {
    /// Blocks until the request completes.
    package func run(_ request: ObjectRequest) throws(ObjectError) -> ObjectResponse {
        let outcome = Monitor<ObjectResult?>(nil)
        submit(request) { result in
            outcome.withLock { $0 = result }
            outcome.wakeOne()
        }
        return try outcome.wait { $0 }.get()
    }
}
