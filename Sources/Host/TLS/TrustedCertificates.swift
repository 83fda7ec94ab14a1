/// The certificates of a trust store.
package struct TrustedCertificates: Sendable {
    private let certificates: [Certificate]

    package init(_ source: TLSSettings.Source, password: String? = nil) throws(TLSError) {
        certificates = try KeyStore(source, password: password, readsKey: false, property: nil).certificates
    }

    /// Without any key that the store holds.
    package var pem: String { certificates.map(\.pem).joined() }

    /// The one certificate with that `CertificateInfo.fingerprint`.
    package func pem(withFingerprint fingerprint: String) -> String? {
        certificates.first { CertificateInfo($0.pointer).fingerprint == fingerprint }?.pem
    }

    /// The certificate that has signed the context's own, or else one of its issuers.
    package func anchor(of context: TLSContext) -> CertificateInfo? {
        let chain: [Certificate] = context.identities?.preferredChain ?? []
        let anchor = chain.lazy.compactMap { own in certificates.first(where: own.isIssued) }.first
        return anchor.map { CertificateInfo($0.pointer) }
    }
}
