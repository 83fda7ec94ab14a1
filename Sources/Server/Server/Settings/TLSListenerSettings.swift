import Assembly
import Authentication
import BrokerRuntime
import Configuration
import Metadata
import SecurityConfiguration
package import TLS
import Znodes

/// A listener that uses TLS.
package struct TLSListenerSettings: Sendable {
    static let httpName: String = "HTTP"

    package let name: String
    package let usesSASL: Bool
    package let allowsPlaintext: Bool
    let pemFiles: [String: String]
    /// As in the configuration file.
    package private(set) var settings: TLSSettings = TLSSettings()

    package var prefix: String { Self.prefix(of: name) }

    static func prefix(of listener: String) -> String { "listener.name.\(listener.lowercased())." }

    /// The listener's own value of a property wins over the common one (KIP-103).
    /// - Parameter property: returns what the operator has set under exactly that name.
    func read(_ property: (String) -> String?) throws(TLSError) -> TLSSettings {
        var settings = try TLSSettings { name in
            // As in Kafka (KIP-684), the common value would lock out SASL clients that have no certificate.
            if name == TLSProperties.clientAuth.name, usesSASL { return property(prefix + name) }
            return property(prefix + name) ?? property(name)
        }
        if case .text(let key) = settings.keyStore, case .text(let chain) = settings.certificateChain,
            let keyFile = pemFiles[key], let chainFile = pemFiles[chain]
        {
            (settings.keyStore, settings.certificateChain) = (.file(keyFile), .file(chainFile))
        }
        return settings
    }

    /// The name under which the operator has set the property that `error` is about.
    func propertyName(of error: TLSError, isSet: (String) -> Bool) -> String {
        let name = error.property ?? TLSProperties.keystoreLocation.name
        return isSet(prefix + name) ? prefix + name : name
    }

    /// - Parameter listening: the names of the listeners that this node opens, ZooKeeper's and HTTP included.
    static func all(
        _ properties: Properties, listening: [String], protocols: ListenerProtocols,
        reader: inout SettingsReader
    ) -> [TLSListenerSettings] {
        var found: [TLSListenerSettings] = []
        for name in Set(listening).sorted() where protocols[name].usesTLS {
            let setting = SecurityProperties.allowPlaintext
            var listener = TLSListenerSettings(
                name: name, usesSASL: protocols[name].usesSASL,
                allowsPlaintext: setting.value(from: properties[prefix(of: name) + setting.name]),
                pemFiles: properties.pemFiles)
            do throws(TLSError) {
                listener.settings = try listener.read { properties[$0] }
            } catch {
                let property = listener.propertyName(of: error) { properties[$0] != nil }
                reader.add(property, "\(error.message) (listener \(name))")
            }
            found.append(listener)
        }
        checkPrefixes(properties, protocols: protocols, reader: &reader)
        return found
    }

    /// Refuses the mistakes that would leave a listener less protected than its operator believes.
    private static func checkPrefixes(
        _ properties: Properties, protocols: ListenerProtocols, reader: inout SettingsReader
    ) {
        if properties["allow.plaintext"] != nil {
            reader.add(
                "allow.plaintext", "set it for one listener, as listener.name.<listener>.allow.plaintext")
        }
        for name in properties.properties.map(\.name) {
            guard let (listener, property) = split(name),
                property.hasPrefix("ssl.") || property == "allow.plaintext"
            else { continue }
            let upper = listener.uppercased()
            if name != prefix(of: listener) + property {
                reader.add(name, "no listener reads this name; write \(prefix(of: listener))\(property)")
            } else if upper == httpName, property == "allow.plaintext" {
                reader.add(name, "the HTTP listener serves either HTTPS or HTTP; remove the property")
            } else if [httpName, ZnodeProperties.listenerName].contains(upper),
                protocols.byListener[upper] == nil
            {
                reader.add(
                    name, "TLS is off for this listener; add \(upper):SSL to listener.security.protocol.map")
            }
        }
    }

    /// The listener, as it is written, and the property of a name with a listener prefix.
    static func split(_ name: String) -> (listener: String, property: String)? {
        guard let definition = ConfigCatalogue.broker[name], definition.name != name else { return nil }
        return (String(name.dropFirst("listener.name.".count).prefix { $0 != "." }), definition.name)
    }
}
