package import Coordination
package import Vocabulary

/// A member of the quorum, or one that only observes, as ZooKeeper's configuration files and `/zookeeper/config` name it:
/// `server.4=host:2888:3888:observer;2181`.
package struct ServerLine: Equatable {
    package let id: BrokerID
    package let host: String
    /// Where the others of the quorum find it.
    package let port: UInt16
    package let isObserver: Bool
    /// With all that ZooKeeper adds where it was left out.
    package let text: String

    /// - Throws: `badArguments`, or for an id that is no number `marshallingError`, as ZooKeeper does.
    @_optimize(none)
    package init(_ line: Substring) throws(CoordinationError) {
        let sides = line.split(separator: "=", maxSplits: 1)
        guard sides.count == 2 else { throw .badArguments }
        id = try Self.brokerID(sides[0].split(separator: ".").last ?? "")
        let places = sides[1].split(separator: ";", omittingEmptySubsequences: false)
        guard places.count == 2, let server = Self.parts(of: places[0]), let client = Self.parts(of: places[1], hasHost: false)
        else { throw .badArguments }
        guard (2...3).contains(server.rest.count), let port = UInt16(server.rest[0]), let election = UInt16(server.rest[1]),
            client.rest.count == 1, let clientPort = UInt16(client.rest[0])
        else { throw .badArguments }
        let role = server.rest.count == 3 ? server.rest[2].lowercased() : "participant"
        guard ["participant", "observer"].contains(role) else { throw .badArguments }
        (host, self.port, isObserver) = (Self.unbracketed(server.host), port, role == "observer")
        text =
            "server.\(id)=\(server.host):\(port):\(election):\(role);\(client.host.isEmpty ? "0.0.0.0" : client.host):\(clientPort)"
    }

    /// An observer in `/zookeeper/config`. Curator would connect only to members with a client address, so the full line
    /// is a comment. Every release reads the observer back from that comment.
    package var configLines: [String] { [String(text.prefix { $0 != ";" }), "#" + text] }

    package static func brokerID(_ text: Substring) throws(CoordinationError) -> BrokerID {
        guard let number = Int64(text) else { throw .marshallingError }
        guard let id = Int32(exactly: number), id >= 0 else { throw .badArguments }
        return BrokerID(id)
    }

    /// `host:a:b` or `[v6]:a:b`, where a client's place may be a port alone.
    @_optimize(none)
    private static func parts(of text: Substring, hasHost: Bool = true) -> (host: String, rest: [Substring])? {
        guard text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else { return nil }
        var host = text.prefix { $0 != ":" }
        if text.hasPrefix("["), let end = text.firstIndex(of: "]") { host = text[...end] }
        var rest = text[host.endIndex...].split(separator: ":")
        if rest.isEmpty, !hasHost { (host, rest) = ("", [text]) }
        return hasHost && host.isEmpty ? nil : (String(host), rest)
    }

    private static func unbracketed(_ host: String) -> String {
        host.hasPrefix("[") ? String(host.dropFirst().dropLast()) : host
    }
}
