import Foundation
import HTTPClients
import Platform
import Ports
import Testing

@testable import ObjectStores

struct CredentialTests {
    private let scratch: Scratch = Scratch()

    private func json(_ id: String) -> MockServer.Reply {
        .status(
            200,
            #"{"AccessKeyId":"\#(id)","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}"#
        )
    }

    private func assumed(_ action: String) -> MockServer.Reply {
        let fields =
            "<AccessKeyId>role</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
        return .status(200, "<R><\(action)Result><Credentials>\(fields)</Credentials></\(action)Result></R>")
    }

    /// Reads an object, and expects one request for each list of fragments.
    private func check(_ server: MockServer, _ environment: [String: String], _ expected: [String]...) throws
    {
        try makeStore(server, environment: environment)(.get("key", nil))
        #expect(server.requests.count == expected.count)
        for (request, fragments) in zip(server.requests, expected) {
            for fragment in fragments { #expect(request.contains(fragment)) }
        }
    }

    @Test func aWebIdentityIsExchangedForARole() throws {
        try check(
            MockServer(assumed("AssumeRoleWithWebIdentity"), .status(200)),
            ["AWS_WEB_IDENTITY_TOKEN_FILE": scratch.write("token", "jwt\n"), "AWS_ROLE_ARN": "arn:r"],
            ["RoleArn=arn%3Ar", "WebIdentityToken=jwt"], ["Credential=role/", "x-amz-security-token: t"])
    }

    @Test func aProfileAssumesItsRoleWithTheSourceProfile() throws {
        mkdir(scratch.path + "/.aws", 0o700)
        try scratch.write(
            ".aws/config",
            "[profile p]\nregion = eu\ns3 =\n  region = no\nrole_arn=r\nsource_profile=base\nexternal_id=e")
        try scratch.write(
            ".aws/credentials", "# keys\r\n[base]\r\naws_access_key_id = base\r\naws_secret_access_key = s")
        try check(
            MockServer(assumed("AssumeRole"), .status(200)), ["HOME": scratch.path, "AWS_PROFILE": "p"],
            ["Credential=base/", "/eu/sts/", "ExternalId=e"], ["Credential=role/", "/eu/s3/"])
    }

    @Test func containerCredentialsAreReloadedAfterExpiredToken() throws {
        let server = MockServer(json("old"), .error(400, "ExpiredToken"), json("new"), .status(200))
        try check(
            server,
            [
                "AWS_CONTAINER_CREDENTIALS_FULL_URI": server.url + "/v1",
                "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": scratch.write("token", "pod\n"),
            ],
            ["GET /v1 ", "authorization: pod"], ["Credential=old/"], ["GET /v1 "], ["Credential=new/"])
    }

    @Test func instanceMetadataNeedsASessionToken() throws {
        try check(
            MockServer(.status(200, "session"), .status(200, "name"), json("ec2"), .status(200)),
            ["AWS_EC2_METADATA_DISABLED": "false"],
            ["PUT /latest/api/token"], ["token: session"], ["security-credentials/name ", "token: session"],
            ["Credential=ec2/"])
    }

    @Test func missingOrInvalidSourcesAreRefusedWithoutARequest() throws {
        let server = MockServer(.status(200))
        let cycle = try scratch.write("config", "[default]\nrole_arn=r\nsource_profile=default")
        for environment in [
            [:], ["AWS_PROFILE": "missing"], ["AWS_ACCESS_KEY_ID": "a"], ["AWS_CONFIG_FILE": cycle],
        ] {
            #expect(try makeStore(server, environment: environment).failure()?.reason == .refused)
        }
        #expect(server.connections == 0)
        #expect(throws: ObjectError.self) { try Credentials(json: [0x7B]) }
    }

    @Test func credentialsAreRefreshedBeforeTheyExpire() throws {
        let loads = Monitor(0)
        let cache = CredentialCache {
            loads.withLock { $0 += 1 }
            return Credentials(keyID: "\(loads.withLock { $0 })", secret: "", expiry: time(nil) + 3)
        }
        let deadline = Deadline(timeoutMs: 30_000)
        #expect(try cache.current(deadline).keyID == "1")
        usleep(1_600_000)
        _ = try cache.current(deadline)
        #expect(deadline.wait(on: loads) { $0 == 2 ? true : nil } == true)
        #expect(Credentials.seconds("1970-01-02T01:30:05.123+01:30") == 86_405)
    }
}
