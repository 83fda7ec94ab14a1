package import Vocabulary
package import Wire

package enum Destination: Hashable, Comparable {
    /// The loop that has the API's handler: the receiving data loop, the control loop or the quorum loop.
    case here
    /// Another data loop of this broker.
    case loop(Int)
    case broker(BrokerID)
    /// Nowhere: the handler's error response reports this error code. See `Router.denial`.
    case denied(Int16)
}

/// What applies when a request goes to another broker.
package struct Forwarding {
    /// Reported when that broker does not respond.
    let error: ErrorCode
    /// How long that broker may hold the request.
    let waitMs: Int32

    /// A commit wait takes up to 5 s.
    package static var toCoordinator: Forwarding { toCoordinator(waitMs: 5000) }

    package static func toCoordinator(waitMs: Int32) -> Forwarding {
        Forwarding(error: .coordinatorNotAvailable, waitMs: waitMs)
    }

    package static func toLeader(waitMs: Int32) -> Forwarding {
        Forwarding(error: .notLeaderOrFollower, waitMs: waitMs)
    }

    package static var toBroker: Forwarding { Forwarding(error: .requestTimedOut, waitMs: 5000) }
}

/// Where a request runs: in one place, or in parts whose responses are merged.
package struct Route<Request: RequestMessage> {
    package typealias Response = Request.Response
    /// Receives the parts' responses, and a function for the error response to the whole request.
    typealias Merge = ([Response], _ failed: () -> Response) -> Response

    /// A class, so that a route has the same layout for every request type.
    final class Split {
        let parts: [(Destination, Request)]
        let merge: Merge

        init(_ parts: [(Destination, Request)], merge: @escaping Merge) {
            self.parts = parts
            self.merge = merge
        }
    }

    /// Applies if there is neither a rejection nor a split.
    let destination: Destination
    let forwarding: Forwarding
    private(set) var rejection: ErrorCode?
    private(set) var split: Split?

    package init(to destination: Destination, _ forwarding: Forwarding = .toBroker) {
        self.destination = destination
        self.forwarding = forwarding
    }

    /// For a request whose destination cannot be determined.
    package init(rejecting error: ErrorCode) {
        self.init(to: .here)
        rejection = error
    }

    /// Sends the given parts, and folds each later response into the first.
    package init(
        parts: [(Destination, Request)], _ forwarding: Forwarding,
        combine: @escaping (inout Response, Response) -> Void
    ) {
        self.init(to: parts.first?.0 ?? .here, forwarding)
        guard parts.count > 1 else { return }
        split = Split(parts) { responses, _ in responses.dropFirst().reduce(into: responses[0], combine) }
    }

    /// Splits a request by the items of one list, and concatenates the parts' results. For APIs whose results do
    /// not correspond one to one to the items.
    package init<Item, Result>(
        _ request: Request, items: WritableKeyPath<Request, [Item]>,
        appending results: WritableKeyPath<Response, [Result]>, _ forwarding: Forwarding,
        destination: (Item) -> Destination
    ) {
        let all = request[keyPath: items]
        let parts = Destination.positions(in: all.map(destination)).map { destination, positions in
            var part = request
            part[keyPath: items] = positions.map { all[$0] }
            return (destination, part)
        }
        self.init(parts: parts, forwarding) { $0[keyPath: results] += $1[keyPath: results] }
    }

    /// Splits a request that has one result per item. The merged results are in the order of the request.
    /// - Parameters:
    ///   - destinations: one for each item.
    ///   - part: the request with only the items at these positions.
    ///   - visitResults: walks a response's results in order. The handler's error response must have one per item.
    package init<Result>(
        items destinations: [Destination], _ forwarding: Forwarding, part: ([Int]) -> Request,
        visitResults: @escaping (inout Response, (inout Result) -> Void) -> Void
    ) {
        self.init(to: destinations.first ?? .here, forwarding)
        guard destinations.contains(where: { $0 != destinations[0] }) else { return }
        let groups = Destination.positions(in: destinations)
        split = Split(groups.map { ($0.destination, part($0.positions)) }) { responses, failed in
            var found: [Result] = []
            var sources = [Int](repeating: -1, count: destinations.count)
            found.reserveCapacity(destinations.count)
            for (group, var response) in zip(groups, responses) {
                let first: Int = found.count
                visitResults(&response) { found.append($0) }
                guard found.count - first == group.positions.count else { continue }
                for (offset, position) in group.positions.enumerated() { sources[position] = first + offset }
            }
            var merged = failed()
            var next = sources.makeIterator()
            visitResults(&merged) { if let source = next.next(), source >= 0 { swap(&$0, &found[source]) } }
            return merged
        }
    }

    /// Splits a request by the items of one list, such as groups or transactional ids.
    package init<Item, Result>(
        _ request: Request, items: WritableKeyPath<Request, [Item]>,
        results: WritableKeyPath<Response, [Result]>,
        _ forwarding: Forwarding, destination: (Item) -> Destination
    ) {
        let all = request[keyPath: items]
        self.init(items: all.map(destination), forwarding) { positions in
            var part = request
            part[keyPath: items] = positions.map { all[$0] }
            return part
        } visitResults: { (response: inout Response, visit: (inout Result) -> Void) in
            // A key path is interpreted at each use.
            var all: [Result] = exchange(&response[keyPath: results], with: [])
            for index in all.indices { visit(&all[index]) }
            response[keyPath: results] = all
        }
    }

    /// Splits a request by the partitions of its topics.
    /// - Parameter denial: the destination for all partitions of a topic that the sender may not use.
    package init<Topic, Partition, TopicResult, Result>(
        _ request: Request, topics: WritableKeyPath<Request, [Topic]>,
        _ partitions: WritableKeyPath<Topic, [Partition]>,
        results: WritableKeyPath<Response, [TopicResult]>,
        _ partitionResults: WritableKeyPath<TopicResult, [Result]>,
        _ forwarding: Forwarding, denial: (Topic) -> Destination?,
        destination: (Topic, Partition) -> Destination
    ) {
        let all = request[keyPath: topics]
        let denials = all.map(denial)
        var items: [(topic: Int, partition: Partition)] = []
        for (index, topic) in all.enumerated() { items += topic[keyPath: partitions].map { (index, $0) } }
        let destinations = items.map { denials[$0.topic] ?? destination(all[$0.topic], $0.partition) }
        self.init(items: destinations, forwarding) { positions in
            var picked: [Topic] = []
            var last = -1
            for position in positions {
                if items[position].topic != last {
                    last = items[position].topic
                    picked.append(all[last])
                    picked[picked.count - 1][keyPath: partitions] = []
                }
                picked[picked.count - 1][keyPath: partitions].append(items[position].partition)
            }
            var part = request
            part[keyPath: topics] = picked
            return part
        } visitResults: { (response: inout Response, visit: (inout Result) -> Void) in
            for topic in response[keyPath: results].indices {
                for index in response[keyPath: results][topic][keyPath: partitionResults].indices {
                    visit(&response[keyPath: results][topic][keyPath: partitionResults][index])
                }
            }
        }
    }

    /// Adjusts the merged response. Has no effect on a request that is not split.
    package func afterMerge(_ adjust: @escaping (inout Response) -> Void) -> Route {
        guard let split else { return self }
        var route = self
        route.split = Split(split.parts) { responses, failed in
            var merged = split.merge(responses, failed)
            adjust(&merged)
            return merged
        }
        return route
    }
}

extension Destination {
    /// The distinct destinations in sorted order, each with the positions where it occurs.
    package static func positions(in destinations: [Destination]) -> [(
        destination: Destination, positions: [Int]
    )] {
        // There are only as many as loops and brokers, so a search beats hashing.
        var groups: [(destination: Destination, positions: [Int])] = []
        for (position, destination) in destinations.enumerated() {
            let index: Int = groups.firstIndex { $0.destination == destination } ?? groups.count
            if index == groups.count { groups.append((destination, [])) }
            groups[index].positions.append(position)
        }
        return groups.sorted { $0.destination < $1.destination }
    }
}

extension Array {
    /// The first element for each name. A client that names a group a thousand times gets one result.
    @_specialize(where Element == String)
    package func uniqued(by name: (Element) -> String) -> [Element] {
        if count < 2 { return self }
        var seen = Set<ExactText>(minimumCapacity: count)
        return filter { seen.insert(name($0).exact).inserted }
    }
}
