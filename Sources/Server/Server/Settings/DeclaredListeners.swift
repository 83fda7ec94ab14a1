import Authentication
import Configuration
import CoreProperties

/// The listeners and their protocols as the properties declare them, before anything is validated.
struct DeclaredListeners {
    let all: [Listener]
    let controllerNames: [String]
    private let protocols: [String: String]

    init(_ properties: Properties) {
        var reader = SettingsReader(properties)
        all = reader.listeners(NetworkProperties.listeners.name) ?? []
        controllerNames = reader[QuorumProperties.controllerListenerNames].map { $0.uppercased() }
        protocols = reader.pairs(NetworkProperties.listenerSecurityProtocolMap.name)
    }

    /// The listeners that this node opens or dials. ZooKeeper's and HTTP count once they have a protocol.
    var names: [String] {
        let own = all.map(\.name)
        return own
            + (controllerNames + ["ZOOKEEPER", "HTTP"].filter { protocols[$0] != nil }).filter {
                !own.contains($0)
            }
    }

    var usesTLS: Bool { names.contains { self[$0].usesTLS } }
    var usesSASL: Bool { names.contains { self[$0].usesSASL } }

    /// Including those that only the protocol map has.
    var mentionedNames: [String] { Set(names + protocols.keys).sorted() }

    subscript(name: String) -> SecurityProtocol {
        protocols[name].flatMap(SecurityProtocol.init) ?? .plaintext
    }
}
