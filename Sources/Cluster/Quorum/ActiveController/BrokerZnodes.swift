import Metadata
import MetadataLog
import Vocabulary

/// Paths and contents of the znodes that Kafka's tools know.
enum BrokerZnodes {
    static let controller = "/controller"
    static let clusterID = "/cluster/id"

    static func path(_ id: BrokerID) -> String { "/brokers/ids/\(id)" }

    /// Outside `/brokers`, so that tools do not take a controller-only node for a broker.
    static func path(ofController id: BrokerID) -> String { "/cluster/controllers/\(id)" }

    static func path(of node: NewBroker) -> String { node.isControllerOnly ? path(ofController: node.id) : path(node.id) }

    static func cluster(_ id: String) -> String { #"{"version":"1","id":\#(Escape.json(id))}"# }

    static func controller(_ id: BrokerID, term: LeaderEpoch, at time: Timestamp) -> String {
        #"{"version":2,"brokerid":\#(id),"timestamp":"\#(time)","kraftControllerEpoch":\#(term)}"#
    }

    /// Kafka's version 5, with the broker epoch, which Kafka takes from the znode's czxid.
    @_optimize(none)
    static func registration(_ broker: NewBroker, at time: Timestamp) -> String {
        let endpoints = broker.endpoints.map { Escape.json("\($0.name)://\(hostAndPort($0.host, $0.port))") }
        let protocols = broker.endpoints.map { "\(Escape.json($0.name)):\"PLAINTEXT\"" }
        let first = broker.endpoints.first
        var text = #"{"listener_security_protocol_map":{\#(protocols.joined(separator: ","))},"#
        text += #""endpoints":[\#(endpoints.joined(separator: ","))],"jmx_port":-1,"features":{},"#
        if let rack = broker.rack { text += #""rack":\#(Escape.json(rack)),"# }
        text += #""host":\#(Escape.json(first?.host ?? "")),"port":\#(first.map { Int($0.port) } ?? -1),"#
        text += #""timestamp":"\#(time)","epoch":\#(broker.epoch ?? -1),"version":5}"#
        return text
    }
}
