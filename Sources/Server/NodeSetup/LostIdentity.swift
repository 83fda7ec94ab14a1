package import Server
import TLS

/// For `cluster recover`: gives a node that has its data, but not its `node.identity.dir`, a new key and a new CA.
/// As the only voter, it then enrolls itself again.
package struct LostIdentity {
    private let identity: NodeIdentity
    private let settings: BrokerSettings

    /// Nil unless the node's own certificate is missing.
    package init?(_ settings: BrokerSettings) {
        guard let identity = NodeIdentity(settings), identity.isLost else { return nil }
        (self.identity, self.settings) = (identity, settings)
    }

    package var createsAuthority: Bool { !identity.has(.authority) || !identity.has(.authorityKey) }
    package var authorityFile: String { identity.path(.authority) }

    package func replace() throws {
        try NodeLayout.createPrivateDirectory(identity.directory)
        let clusterID: String = settings.clusterID ?? ""
        if createsAuthority {
            let authority: CertificateAuthority = try FirstNode.makeAuthority(clusterID: clusterID)
            try identity.write(authority.certificatePEM, to: .authority)
            try identity.write(authority.keyPEM, to: .authorityKey)
        }
        let key: NodeKey = try NodeKey()
        try identity.write(
            "\(JoiningNode.record(clusterID: clusterID, nodeID: settings.nodeID, subject: key.subject))\n",
            to: .enrollment)
        try identity.issue(to: key, extraHosts: [])
    }
}
