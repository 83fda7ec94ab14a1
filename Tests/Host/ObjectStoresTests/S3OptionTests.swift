import Foundation
import HTTPClients
import Ports
import Testing

@testable import ObjectStores

struct S3OptionTests {
    private func settings(_ properties: [String: String] = [:], environment: [String: String] = [:]) throws
        -> S3Settings
    {
        try S3Settings(
            property: { properties[String($0.dropFirst("remote.storage.s3.".count))] },
            environment: environment)
    }

    @Test func `encryption is requested for writes only, and is signed`() throws {
        let server = MockServer(.status(200))
        let store = try makeStore(
            server,
            properties: [
                "remote.storage.s3.encryption": "aws:kms", "remote.storage.s3.kms.key.id": "alias/events",
            ])
        try store(.put("key", [1]))
        try store(.get("key", nil))
        #expect(server.requests[0].contains("x-amz-server-side-encryption: aws:kms\r\n"))
        #expect(server.requests[0].contains("x-amz-server-side-encryption-aws-kms-key-id: alias/events\r\n"))
        #expect(
            server.requests[0].contains(";x-amz-server-side-encryption;")
                && !server.requests[1].contains("encryption"))
    }

    @Test(arguments: [
        ["encryption": "kms"], ["kms.key.id": "k"], ["addressing.style": "host"],
        ["proxy": "https://user:secret@host"],
    ])
    func `a wrong setting is named`(properties: [String: String]) throws {
        let error = #expect(throws: ObjectError.self) { try settings(properties) }
        #expect(
            error?.description.contains(properties.keys.first!) == true
                && error?.description.contains("secret") == false)
    }

    @Test func `a prefix is escaped in the path, the query and the body`() throws {
        let server = MockServer(
            .status(200), .status(200, "<DeleteResult/>"),
            .status(
                200, "<ListBucketResult><Contents><Key>env=prod/a&amp;b/k</Key></Contents></ListBucketResult>"
            ))
        let store = try makeStore(server, url: "s3://bucket/env=prod/a&b")
        try store(.put("k", []))
        try store(.delete(["k"]))
        #expect(try store(.list(prefix: "", after: nil)).keys == ["k"])
        #expect(
            server.requests[0].hasPrefix("PUT /bucket/env%3Dprod/a%26b/k ")
                && server.requests[1].contains("<Key>env=prod/a&amp;b/k</Key>"))
    }

    @Test func `a temporary redirect is followed on the same host only`() throws {
        let target = MockServer(.status(200))
        let server = MockServer(
            .status(307, header: "Location: \(target.url)/bucket/root/key"),
            .status(307, header: "Location: http://localhost:\(target.url.split(separator: ":")[2])/key"))
        let store = try makeStore(server)
        try store(.put("key", [1]))
        #expect(store.failure(.put("key", [1]))?.reason == .refused)
        #expect(target.requests.count == 1 && target.requests[0].hasPrefix("PUT /bucket/root/key "))
    }

    @Test func `a proxy gets the whole URL, or a request for a tunnel`() throws {
        let (server, proxy) = (MockServer(.status(200)), MockServer(.status(200), .status(407)))
        let property = ["remote.storage.s3.proxy": proxy.url.replacing("://", with: "://me:p%40ss@")]
        try makeStore(server, properties: property)(.get("key", nil))
        var environment = staticKeys
        environment["AWS_ENDPOINT_URL"] = server.url.replacing("http:", with: "https:")
        let refusal = try makeStore(server, environment: environment, properties: property).failure()
        #expect(refusal?.reason == .refused && refusal?.description.contains("HTTP 407") == true)
        #expect(
            proxy.requests[0].hasPrefix("GET \(server.url)/bucket/root/key ")
                && proxy.requests[1].hasPrefix("CONNECT \(server.url.dropFirst(7)) "))
        #expect(
            proxy.requests.allSatisfy { $0.contains("proxy-authorization: Basic bWU6cEBzcw==\r\n") }
                && server.connections == 0)
    }

    @Test func `the proxies of the environment count only on request, and not for its exceptions`() throws {
        let environment = ["HTTPS_PROXY": "proxy.invalid:3128", "no_proxy": "localhost, .internal.invalid"]
        func isProxied(_ url: String, _ properties: [String: String] = ["proxy": "environment"]) throws
            -> Bool
        {
            try settings(properties, environment: environment).proxies.proxy(
                for: #require(HTTPURL(url)).origin) != nil
        }
        #expect(try isProxied("https://s3.invalid") && isProxied("https://notinternal.invalid"))
        #expect(
            try !isProxied("https://s3.invalid", [:]) && !isProxied("http://s3.invalid")
                && !isProxied("https://s3.internal.invalid"))
    }

    @Test func `the endpoint and the addressing style can come from the profile`() throws {
        let scratch = Scratch()
        let config = try scratch.write(
            "config",
            """
            [default]
            endpoint_url = https://all.invalid
            [profile own]
            endpoint_url = https://all.invalid
            services = local
            s3 =
              addressing_style = virtual
            [services local]
            s3 =
              endpoint_url = https://s3.invalid:9000
            """)
        func url(_ variables: [String: String], _ properties: [String: String] = [:]) throws -> String {
            let environment = variables.merging(["AWS_CONFIG_FILE": config]) { $1 }
            let url = try S3Address(
                settings(properties, environment: environment), Profiles(environment: environment)
            ).url(bucket: "b", key: "k", region: "r")
            return url.origin.authority + url.path
        }
        #expect(
            try url([:]) == "all.invalid/b/k"
                && url([:], ["addressing.style": "virtual"]) == "b.all.invalid/k")
        #expect(try url(["AWS_PROFILE": "own"]) == "b.s3.invalid:9000/k")
        #expect(try url(["AWS_PROFILE": "own"], ["endpoint": "http://127.0.0.1:1"]) == "127.0.0.1:1/b/k")
        #expect(try url(["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true"]) == "b.s3.r.amazonaws.com/k")
    }

    @Test(arguments: [
        ("", "Enabled", "no lifecycle rule"), ("", "Suspended", ""),
        ("<Filter><Prefix>root</Prefix></Filter><NoncurrentVersionExpiration/>", "Enabled", ""),
        (
            "<Filter><Prefix>other/</Prefix></Filter><NoncurrentVersionExpiration/>", "Enabled",
            "no lifecycle rule"
        ),
        ("<Expiration><Days>30</Days></Expiration>", "Suspended", "expires current objects"),
        ("<Transition><StorageClass>GLACIER</StorageClass></Transition>", "Suspended", "cannot read"),
        ("<Transition><StorageClass>GLACIER_IR</StorageClass></Transition>", "Suspended", ""),
    ])
    func `the probe warns of rules that keep or delete too much`(
        rule: String, versioning: String, warning: String
    ) throws {
        let server = MockServer(
            rule.isEmpty
                ? .error(404, "NoSuchLifecycleConfiguration")
                : .status(
                    200,
                    "<LifecycleConfiguration><Rule><Status>Enabled</Status>\(rule)</Rule></LifecycleConfiguration>"
                ),
            .status(200, "<VersioningConfiguration><Status>\(versioning)</Status></VersioningConfiguration>"))
        let client = try S3Client(
            settings(["endpoint": server.url], environment: staticKeys), timeoutMs: 5000)
        let warnings = BucketRules(
            client: client, bucket: "bucket", root: "root/", deadline: Deadline(timeoutMs: 5000)
        ).warnings()
        #expect(warnings.count == (warning.isEmpty ? 0 : 1) && warnings.allSatisfy { $0.contains(warning) })
        #expect(server.requests.count == 2)
    }
}
