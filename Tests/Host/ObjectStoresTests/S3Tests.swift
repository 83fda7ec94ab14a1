import Foundation
import HTTPClients
import Platform
import Ports
import TLS
import Testing

@testable import ObjectStores

struct S3Tests {
    @Test func settingsAreValidated() throws {
        for url in ["", "s3://", "s3:///a", "s3://a:b@c/d", "s3://a/../b", "file://a", "file:///", "gs://a"] {
            #expect(throws: ObjectError.self) {
                try StoreSettings(url: url, timeoutMs: 1, property: { _ in nil }, environment: [:])
            }
        }
        for name in ["s3.endpoint", "s3.region", "request.timeout.ms"].map({ "remote.storage." + $0 }) {
            let error = #expect(throws: ObjectError.self) {
                try StoreSettings(
                    url: "s3://a", timeoutMs: name.hasSuffix(".ms") ? 0 : 1,
                    property: { $0 == name ? "a:1" : nil }, environment: [:])
            }
            #expect(error?.description.contains(name) == true)
        }
        let aws = try S3Address(S3Settings(property: { _ in nil }, environment: [:]), nil)
        #expect(aws.url(bucket: "b", key: "k", region: "r").origin.authority == "b.s3.r.amazonaws.com")
        #expect(aws.url(bucket: "b.c", key: "k", region: "r").path == "/b.c/k")
    }

    @Test func transientFailuresAreRetriedAFewTimes() throws {
        let server = MockServer(
            .error(200, "InternalError"), .status(429), .closing("HTTP/1.1 200"), .status(200),
            .error(400, "ThrottlingException"))
        let store = try makeStore(server)
        try store(.put("key", [1]))
        #expect(store.failure()?.reason == .unavailable)
        #expect(server.requests.count == 4 + 7 && server.connections == 2)
        #expect(server.requests[0].contains("content-md5: "))
    }

    @Test func aStaleConnectionIsReplaced() throws {
        let server = MockServer(.status(200), .closing(""), .status(200))
        let store = try makeStore(server)
        #expect(store.failure() == nil && store.failure() == nil && server.connections == 2)
    }

    @Test func onlyAMissingKeyIsDataLoss() throws {
        let server = MockServer(
            .error(404, "NoSuchKey"), .error(404, "NoSuchBucket"), .status(404),
            .error(403, "RequestTimeTooSkewed"))
        let store = try makeStore(server)
        #expect((0..<3).map { _ in store.failure()?.reason } == [.notFound, .refused, .refused])
        #expect(store.failure()?.description.contains("clock") == true)
        #expect(server.requests.count == 4)
    }

    @Test func rangesAreVerified() throws {
        let server = MockServer(
            .status(200, "012345"),
            .raw("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n012\r\n3;x\r\n345\r\n0\r\n\r\n"),
            .status(416), .status(206, "01", header: "Content-Range: bytes 0-1/6"),
            .status(206, "2", header: "Content-Range: bytes 2-2/6"), .closing("HTTP/1.1 200 OK\r\n\r\n012"))
        let store = try makeStore(server)
        for text in ["23", "23", ""] { #expect(try store(.get("key", 2..<4)).bytes == Array(text.utf8)) }
        for _ in 0..<3 { #expect(store.failure(.get("key", 2..<4))?.reason == .unavailable) }
        #expect(server.requests.count == 6)
    }

    @Test func aRangeIsDividedIntoItsPartsHoweverItArrives() throws {
        let server = MockServer(
            .status(206, "12345", header: "Content-Range: bytes 1-5/9"), .status(200, "012345678"),
            .status(206, "123", header: "Content-Range: bytes 1-3/4"))
        let (store, sizes) = (try makeStore(server), [2, 2, 1])
        for parts in [["12", "34", "5"], ["12", "34", "5"], ["12", "3", ""]] {
            let response = try store.run(ObjectRequest(.get("key", 1..<6), partSizes: sizes))
            #expect(response.parts(of: sizes) == parts.map { Array($0.utf8) })
        }
    }

    @Test func aDeletionFailsIfOneKeyDoes() throws {
        func reply(_ code: String) -> MockServer.Reply {
            .status(200, "<DeleteResult><Error><Key>root/b</Key><Code>\(code)</Code></Error></DeleteResult>")
        }
        let server = MockServer(
            reply("SlowDown"), reply("NoSuchKey"), reply("AccessDenied"), .status(204),
            .error(403, "AccessDenied"))
        let store = try makeStore(server)
        try store(.delete(["a", "b"]))
        #expect(store.failure(.delete(["a", "b"]))?.description.contains("AccessDenied") == true)
        #expect(server.requests.count == 5)
    }

    @Test func aStoreWithoutDeleteObjectsGetsSingleDeletions() throws {
        let server = MockServer(.error(400, "NotImplemented"), .status(204), .error(404, "NoSuchKey"))
        try makeStore(server)(.delete(["a", "b"]))
        #expect(server.requests.map { $0.hasPrefix("DELETE ") } == [false, true, true])
    }

    @Test func aLockedObjectDoesNotEndTheSingleDeletions() throws {
        let server = MockServer(.error(400, "NotImplemented"), .error(403, "AccessDenied"), .status(204))
        #expect(try makeStore(server).failure(.delete(["a", "b"]))?.reason == .refused)
        #expect(server.requests.count == 3)
    }

    @Test func aListingContinuesAfterEmptyOrIncompletePages() throws {
        let server = MockServer(
            .status(
                200,
                "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;=</NextContinuationToken></ListBucketResult>"
            ),
            .status(200, "<ListBucketResult>"),
            .status(200, "<ListBucketResult><Contents><Key>root/k</Key></Contents></ListBucketResult>"))
        #expect(try makeStore(server)(.list(prefix: "", after: nil)).keys == ["k"])
        #expect(server.requests[1].contains("continuation-token=a%26%3D&"))
    }

    @Test func theRegionHintIsRemembered() throws {
        let server = MockServer(.status(301, header: "x-amz-bucket-region: eu-west-1"), .status(200))
        let store = try makeStore(server)
        for _ in 0..<2 { try store(.get("key", nil)) }
        #expect(server.requests.map { $0.contains("/eu-west-1/s3/") } == [false, true, true])
    }

    @Test func aRefusalDuringAnUploadIsReported() throws {
        let server = MockServer(.early("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n"))
        #expect(
            try makeStore(server).failure(.put("key", [UInt8](repeating: 0, count: 8 << 20)))?.reason
                == .refused)
        #expect(!server.requests.isEmpty)
    }

    @Test(arguments: [MockServer.Reply.hang, .trickle]) func aSlowServerTimesOut(reply: MockServer.Reply)
        throws
    {
        let server = MockServer(reply)
        defer { withExtendedLifetime(server) {} }
        #expect(try makeStore(server, timeoutMs: 200).failure()?.description.contains("timed out") == true)
    }

    @Test func hungReadsBlockNeitherWritesNorStop() throws {
        let (server, scratch, completed) = (MockServer(.hang), Scratch(), Monitor(0))
        let store = try makeStore(server)
        func read(_ count: Int) {
            for _ in 0..<count {
                store.submit(ObjectRequest(.get("key", nil))) { _ in completed.withLock { $0 += 1 } }
            }
        }
        read(32)
        for _ in 0..<2000 where server.requests.count < 32 { usleep(10_000) }
        read(RequestLane.queuedMax)
        #expect(store.failure()?.description.contains("too many") == true)
        #expect(store.failure(.put("key", []), at: "file://\(scratch.path)") == nil)
        store.stop()
        read(1)
        usleep(400_000)
        #expect(completed.withLock { $0 } == 0 && server.connections == 32)
    }

    @Test(arguments: ["127.0.0.1", "other.invalid"]) func tlsVerifiesTheServer(host: String) throws {
        let (authority, scratch) = (try CertificateAuthority(subject: "CN=CA", days: 2), Scratch())
        var tls = TLSSettings()
        tls.keyStore = .text(
            try authority.issue(.server, subject: "CN=s3", hosts: [host], days: 1).keyStorePEM)
        let text = String(repeating: "0123456", count: 1 << 19)
        let server = MockServer(.status(200), .status(200, text), tls: try TLSContext(tls, role: .server))
        #expect(try makeStore(server).failure()?.reason == .refused)
        var environment = staticKeys
        environment["AWS_CA_BUNDLE"] = try scratch.write("ca", authority.certificatePEM)
        let store = try makeStore(server, environment: environment)
        if host == "127.0.0.1" {
            try store(.put("key", Array(text.utf8)))
            let isIntact =
                try String(decoding: store(.get("key", nil)).bytes, as: UTF8.self) == text
                && server.requests[0].hasSuffix(text)
            #expect(isIntact)
        } else {
            #expect(store.failure()?.reason == .refused)
        }
        #expect(server.connections == 2)
    }
}
