package import Client
package import Vocabulary

/// A client that sends any requests, and keeps the responses until they are taken.
package struct AdminClient: ClientMachine, Sendable {
    package typealias Answer = Cluster.Response

    package var cluster: Cluster

    package init(_ settings: Cluster.Settings) { cluster = Cluster(settings) }

    package mutating func follow(_ topics: [String]) { cluster.follow(topics) }
    package mutating func followAllTopics() { cluster.followAllTopics() }
    package mutating func refresh() { cluster.refresh() }

    /// Sends a request; `woke` must follow.
    /// - Returns: the token for `take`.
    package mutating func ask(_ call: any ClientCall, of target: Cluster.Target, at now: Instant) -> Int {
        cluster.call(call, to: target, at: now)
    }

    package mutating func take(_ token: Int) -> Result<Answer, ClientError>? { cluster.takeResult(token) }

    /// Discards the response when it arrives.
    package mutating func abandon(_ token: Int) { cluster.abandon(token) }

    package mutating func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        cluster.step(event, at: now)
        return cluster.takeEffects(at: now)
    }

    package mutating func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        _ = cluster.receive(frame, on: link, at: now)
        return cluster.takeEffects(at: now)
    }
}
