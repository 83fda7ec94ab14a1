package import Client
package import Vocabulary
package import Wire

/// Carries the bytes of some admin clients of one cluster, over sockets or over the simulated network.
package protocol AdminTransport: AnyObject {
    var machines: [AdminClient] { get }
    var currentTime: Instant { get }
    var isInterrupted: Bool { get }
    /// A DNS lookup is pending.
    var isResolving: Bool { get }

    /// Changes a client, and lets it act on the change.
    func with<Value>(_ index: Int, _ body: (inout AdminClient, Instant) -> Value) -> Value
    /// Changes a client, and performs the returned effects.
    func perform(_ index: Int, _ body: (inout AdminClient, Instant) -> [LinkEffect])
    /// Waits for the next events, at most until `limit`, and passes them to the clients.
    func turn(until limit: Instant)
}

extension AdminTransport {
    /// Sends the calls in parallel through the first client, and waits for all responses.
    /// - Parameters:
    ///   - withinMs: excludes the time spent waiting for DNS. Nil leaves it to the request timeout.
    ///   - wait: turns the driver, at most until the given time.
    package func responses<Response: Message>(
        to calls: [(some ClientCall, Cluster.Target)], withinMs: Int64?, wait: (Instant) throws -> Void
    ) rethrows -> [Result<Response, ClientError>] {
        let tokens = with(0) { client, now in calls.map { client.ask($0, of: $1, at: now) } }
        var answers: [Int: Result<AdminClient.Answer, ClientError>] = [:]
        defer {
            with(0) { client, _ in for token in tokens where answers[token] == nil { client.abandon(token) } }
        }
        var start = currentTime
        while true {
            perform(0) { client, _ in
                for token in tokens where answers[token] == nil { answers[token] = client.take(token) }
                return []
            }
            if isResolving { start = currentTime }
            let limit = withinMs.map(start.adding(milliseconds:)) ?? .distantFuture
            if answers.count == tokens.count || currentTime >= limit { break }
            try wait(limit)
        }
        return tokens.map { token in
            Result { () throws(ClientError) in
                try (answers[token] ?? .failure(.timedOut)).get().read(as: Response.self)
            }
        }
    }
}
