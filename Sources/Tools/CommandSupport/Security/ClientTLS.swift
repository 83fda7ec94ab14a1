import ConfigSources
import TLS

/// Reads the TLS properties of Java clients and of librdkafka.
enum ClientTLS {
    /// librdkafka's names for what Java calls by the key.
    private static let aliases: [(java: String, librdkafka: String)] = [
        ("ssl.truststore.location", "ssl.ca.location"), ("ssl.truststore.certificates", "ssl.ca.pem"),
        ("ssl.keystore.location", "ssl.key.location"), ("ssl.keystore.key", "ssl.key.pem"),
        ("ssl.keystore.certificate.chain", "ssl.certificate.location"),
        ("ssl.keystore.certificate.chain", "ssl.certificate.pem"),
    ]
    private static let verification: String = "enable.ssl.certificate.verification"
    private static let hostVerification: String = "ssl.endpoint.identification.algorithm"

    /// The properties that name keys or certificates.
    static let storeNames: [String] = aliases.flatMap { [$0.java, $0.librdkafka] }
    /// `ssl.ca.certificate.stores` applies only to Windows.
    static let names: [String] =
        TLSSettings.propertyNames + storeNames + [verification, "ssl.ca.certificate.stores"]

    static func context(_ properties: ClientProperties) throws(SettingsProblem) -> TLSContext {
        let settings = try settings(properties)
        do { return try TLSContext(settings, role: .client) } catch { throw problem(error, properties) }
    }

    static func settings(_ properties: ClientProperties) throws(SettingsProblem) -> TLSSettings {
        var settings: TLSSettings
        do { settings = try TLSSettings { javaValue(of: $0, properties) } } catch {
            throw problem(error, properties)
        }
        settings.verifiesServer = try properties.boolean(verification) ?? true
        // With `probe`, librdkafka uses the system's certificate authorities.
        if properties["ssl.ca.location"] != "probe" {
            settings.trustStore = try source("ssl.ca", java: settings.trustStore, properties)
        }
        settings.keyStore = try source("ssl.key", java: settings.keyStore, properties)
        settings.certificateChain = try source("ssl.certificate", java: settings.certificateChain, properties)
        if settings.keyStore == nil, settings.certificateChain != nil {
            throw properties.problem("ssl.certificate.location", "set ssl.key.location too")
        }
        return settings
    }

    private static func javaValue(of name: String, _ properties: ClientProperties) -> String? {
        guard let value = properties.entry(name)?.value else { return nil }
        if name == hostVerification, value.lowercased() == "none" { return "" }
        // librdkafka separates cipher suites with colons.
        return name == "ssl.cipher.suites" ? String(value.map { $0 == ":" ? "," : $0 }) : value
    }

    /// The file or text that `PREFIX.location` or `PREFIX.pem` gives, or else what the Java properties gave.
    private static func source(_ prefix: String, java: TLSSettings.Source?, _ properties: ClientProperties)
        throws(SettingsProblem) -> TLSSettings.Source?
    {
        let (file, text) = (properties["\(prefix).location"], properties["\(prefix).pem"])
        if file != nil, text != nil {
            throw properties.problem("\(prefix).pem", "\(prefix).location is set too; remove one of them")
        }
        guard let source = file.map(TLSSettings.Source.file) ?? text.map(TLSSettings.Source.text) else {
            return java
        }
        if let java, java != source {
            throw properties.problem(
                prefix + (file == nil ? ".pem" : ".location"),
                "the equivalent Java property has a different value; remove one of them")
        }
        return source
    }

    /// Names the property as the file does.
    private static func problem(_ error: TLSError, _ properties: ClientProperties) -> SettingsProblem {
        guard let name = error.property else {
            return SettingsProblem(place: properties.path, message: error.message)
        }
        let alias = aliases.first { $0.java == name && properties[$0.librdkafka] != nil }
        return properties.problem(alias?.librdkafka ?? name, error.message)
    }
}
