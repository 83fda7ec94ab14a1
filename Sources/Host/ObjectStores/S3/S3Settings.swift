import HTTPClients
import Ports

/// The `remote.storage.s3.*` properties, with the AWS environment variables as their defaults.
struct S3Settings: Sendable {
    /// Nil for AWS.
    let endpoint: HTTPURL?
    let region: String?
    let authoritiesPath: String?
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
    }

    static func isRegion(_ name: String) -> Bool { Text.isWord(name, punctuation: "-_") }

    static func awsHost(_ service: String, region: String) -> String {
        "\(service).\(region).amazonaws.com" + (region.hasPrefix("cn-") ? ".cn" : "")
    }

    /// - Parameter key: empty for the bucket itself.
    func url(bucket: String, key: String, region: String) -> HTTPURL {
        let host = Self.awsHost("s3", region: region)
        // AWS's wildcard certificate does not cover a bucket with dots in its name.
        if endpoint == nil, Text.isWord(bucket, punctuation: "-"), bucket == bucket.lowercased() {
            return HTTPURL(secureHost: "\(bucket).\(host)").appending("/\(key)")
        }
        return (endpoint ?? HTTPURL(secureHost: host)).appending(
            key.isEmpty ? "/\(bucket)" : "/\(bucket)/\(key)")
    }
}
