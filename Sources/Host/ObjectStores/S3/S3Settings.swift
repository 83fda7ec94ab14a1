import HTTPClients
import Ports

/// The `remote.storage.s3.*` properties, with the AWS environment variables as their defaults.
struct S3Settings: Sendable {
    /// Nil for AWS.
    let endpoint: HTTPURL?
    let region: String?
    let authoritiesPath: String?
    let addressingStyle: String?
    let proxies: ProxySettings
    /// For each PUT.
    let encryptionHeaders: [String: String]
    /// Without empty values.
    let environment: [String: String]

    init(property: (String) -> String?, environment all: [String: String]) throws(ObjectError) {
        let environment = all.filter { !$0.value.isEmpty }
        func setting(_ name: String, _ variables: String...) -> (name: String, value: String)? {
            property(name).map { (name, $0) }
                ?? variables.compactMap { name in environment[name].map { (name, $0) } }.first
        }
        self.environment = environment
        if let (name, value) = setting(
            "remote.storage.s3.endpoint", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
        {
            endpoint = try HTTPURL(base: value, setting: name)
        } else {
            endpoint = nil
        }
        let region = setting("remote.storage.s3.region", "AWS_REGION", "AWS_DEFAULT_REGION")
        if let region, !Self.isRegion(region.value) {
            throw ObjectError(.refused, "\(region.name) must be the name of a region, such as eu-west-1")
        }
        self.region = region?.value
        authoritiesPath = setting("remote.storage.s3.ca.location", "AWS_CA_BUNDLE")?.value
        proxies = try ProxySettings(property(ProxySettings.name), environment: environment)
        addressingStyle = try Self.choice(
            "remote.storage.s3.addressing.style", of: ["path", "virtual"], property)
        let method = try Self.choice(
            "remote.storage.s3.encryption", of: ["AES256", "aws:kms", "aws:kms:dsse"], property)
        let keyID = property("remote.storage.s3.kms.key.id")
        guard
            keyID.map({ method?.hasPrefix("aws:kms") == true && Text.isWord($0, punctuation: "-_:/.") })
                ?? true
        else {
            throw ObjectError(
                .refused,
                "remote.storage.s3.kms.key.id must be a key's id, alias or ARN, and needs remote.storage.s3.encryption=aws:kms"
            )
        }
        encryptionHeaders = [
            "x-amz-server-side-encryption": method, "x-amz-server-side-encryption-aws-kms-key-id": keyID,
        ].compactMapValues { $0 }
    }

    private static func choice(_ name: String, of choices: [String], _ property: (String) -> String?)
        throws(ObjectError) -> String?
    {
        guard let value = property(name) else { return nil }
        guard choices.contains(value) else {
            throw ObjectError(.refused, "\(name) must be one of \(choices.joined(separator: ", "))")
        }
        return value
    }

    static func isRegion(_ name: String) -> Bool { Text.isWord(name, punctuation: "-_") }

    static func awsHost(_ service: String, region: String) -> String {
        "\(service).\(region).amazonaws.com" + (region.hasPrefix("cn-") ? ".cn" : "")
    }
}
