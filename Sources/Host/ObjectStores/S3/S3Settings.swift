import Configuration
import HTTPClients
import Ports
import StoreConfiguration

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
        func setting(_ declared: Setting<String?>, _ variables: String...) -> (name: String, value: String)? {
            property(declared.name).map { (declared.name, $0) }
                ?? variables.compactMap { name in environment[name].map { (name, $0) } }.first
        }
        self.environment = environment
        if let (name, value) = setting(S3Properties.endpoint, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") {
            endpoint = try HTTPURL(base: value, setting: name)
        } else {
            endpoint = nil
        }
        let region = setting(S3Properties.region, "AWS_REGION", "AWS_DEFAULT_REGION")
        if let region, !Self.isRegion(region.value) {
            throw ObjectError(.refused, "\(region.name) must be the name of a region, such as eu-west-1")
        }
        self.region = region?.value
        authoritiesPath = setting(S3Properties.caLocation, "AWS_CA_BUNDLE")?.value
        proxies = try ProxySettings(setting(S3Properties.proxy)?.value, environment: environment)
        addressingStyle = try Self.choice(setting(S3Properties.addressingStyle), of: ["path", "virtual"])
        let method = try Self.choice(
            setting(S3Properties.encryption), of: ["AES256", "aws:kms", "aws:kms:dsse"])
        let keyID = setting(S3Properties.kmsKeyID)?.value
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

    private static func choice(_ setting: (name: String, value: String)?, of choices: [String])
        throws(ObjectError) -> String?
    {
        guard let (name, value) = setting else { return nil }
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
