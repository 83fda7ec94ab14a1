import Authentication
import Loops
import Vocabulary

/// The properties that control authentication on the ZooKeeper port.
extension SettingsReader {
    private static let jaasProperty: String = "zookeeper.sasl.jaas.config"
    private static let digestModule: String = "org.apache.zookeeper.server.auth.DigestLoginModule"

    mutating func zooKeeperSecurity() -> ZooKeeperSecurity {
        var security = ZooKeeperSecurity()
        guard !list("zookeeper.listeners").isEmpty else { return security }
        security.passwords = zooKeeperPasswords()
        security.keepsFailedClients = isOn("zookeeper.allowSaslFailedClients")
        security.superUsers = Set(list("zookeeper.superUser").map(\.exact))
        security.superSubject = text("zookeeper.X509AuthenticationProvider.superUser").flatMap {
            $0.isEmpty ? nil : $0.exact
        }

        // As in ZooKeeper, the older property wins.
        let requiresSASL = isOn("zookeeper.sessionRequireClientSASLAuth")
        let property =
            requiresSASL ? "zookeeper.sessionRequireClientSASLAuth" : "zookeeper.enforce.auth.schemes"
        let isEnforced = isOn("zookeeper.enforce.auth.enabled")
        security.requiredSchemes = requiresSASL ? ["sasl"] : Set(list(property))
        if !requiresSASL, isEnforced == security.requiredSchemes.isEmpty {
            add(property, "set both this property and zookeeper.enforce.auth.enabled=true, or neither")
        }
        if security.requiredSchemes.contains("sasl"), security.passwords.isEmpty {
            add(property, "no client could authenticate with SASL; set \(Self.jaasProperty)")
        }
        let usesTLS = pairs("listener.security.protocol.map")[ZooKeeperSettings.listenerName] == "SSL"
        let asksForCertificates = ["listener.name.zookeeper.ssl.client.auth", "ssl.client.auth"].contains {
            text($0)?.lowercased() != "none"
        }
        if security.requiredSchemes.contains("x509"), !usesTLS || !asksForCertificates {
            add(
                property,
                "no client could present a certificate; add ZOOKEEPER:SSL to listener.security.protocol.map "
                    + "and set listener.name.zookeeper.ssl.client.auth=required")
        }
        return security
    }

    /// From the property, or else from the section `Server` of the static JAAS file.
    private mutating func zooKeeperPasswords() -> [ExactText: String] {
        var entries: [JAASEntry] = []
        var source = Self.jaasProperty
        do throws(SecurityConfigurationError) {
            if let text = text(source), !text.isEmpty {
                entries = [try JAASEntry(parsing: text)]
            } else {
                source = SASLLoginFile.property
                entries =
                    try SASLLoginFile(javaOptions: SASLLoginFile.javaOptionsOfProcess).section("Server") ?? []
            }
        } catch {
            add(source, error.description)
        }
        var passwords: [ExactText: String] = [:]
        for entry in entries { passwords.merge(entry.options(prefixed: "user_")) { $1 } }
        if entries.contains(where: { $0.loginModule != Self.digestModule }) {
            add(source, "the ZooKeeper port supports only the login module \(Self.digestModule)")
        } else if !entries.isEmpty && passwords.isEmpty {
            add(source, "the ZooKeeper port has no users; add options of the form user_NAME=\"PASSWORD\"")
        } else if !passwords.isEmpty && !DigestMD5.isAvailable {
            add(
                source,
                "DIGEST-MD5 needs MD5, which OpenSSL's configuration disables; use client certificates")
        }
        return passwords
    }
}
