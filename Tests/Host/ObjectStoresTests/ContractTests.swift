import Cryptography
import Foundation
import HTTPClients
import Platform
import Ports
import Testing

@testable import ObjectStores
import Vocabulary

private let environment: [String: String] = ProcessInfo.processInfo.environment
/// Set by Tests/Support/servers/object_store.py.
private let bucketURL: String? =
    environment["AWS_ENDPOINT_URL_S3"] == nil ? nil : environment["NEEDLETAIL_TEST_S3_URL"]
private let kinds: [String] = bucketURL == nil ? ["file"] : ["file", "s3"]

struct ContractTests {
    private let scratch: Scratch = Scratch()

    private func settings(_ kind: String, overrides: [String: String] = [:]) throws -> StoreSettings {
        try StoreSettings(
            url: kind == "s3" ? "\(bucketURL!)\(UUID())" : "file://\(scratch.path)/new/root",
            timeoutMs: 30_000, property: { _ in nil },
            environment: environment.merging(overrides) { $1 })
    }

    @Test(arguments: kinds) func readsReturnWhatWasWritten(kind: String) throws {
        let store = PooledObjectStore(try settings(kind))
        #expect(store.failure()?.reason == .notFound)
        for size in [0, 100, 17 << 20] {
            let bytes = Entropy.system.bytes(size)
            try store(.put("a/b", bytes))
            for range in [
                nil, 0..<1, 5..<5, 10..<50, 90..<200, 7..<Int.max, size..<(size + 9), (1 << 30)..<(1 << 31),
            ] {
                let isEqual =
                    try Data(store(.get("a/b", range)).bytes)
                    == Data(bytes[(range ?? bytes.indices).clamped(to: bytes.indices)])
                #expect(isEqual, "\(size) \(String(describing: range))")
            }
        }
        try store(.delete(["a/b", "missing/key"]))
        #expect(store.failure(.get("a/b", 0..<1))?.reason == .notFound)
        try StoreProbe.run(settings(kind))
    }

    @Test(arguments: kinds) func listingsArePagedInByteOrder(kind: String) throws {
        let store = PooledObjectStore(try settings(kind))
        #expect(try store(.list(prefix: "", after: nil)).keys == [])
        let keys = ["a-b/c", "a.c", "a/b", "a0"] + (1000..<2010).map { "t/\($0 / 100)/\($0)" }
        let results = Monitor<[ObjectResult]>([])
        for key in keys {
            store.submit(ObjectRequest(.put(key, [1]))) { result in
                results.withLock { $0.append(result) }
                results.wakeAll()
            }
            // Keeps the queue short, so that a slow disk causes no timeouts.
            if key.hasSuffix("0") { try store(.put("a0", [1])) }
        }
        for result in results.wait({ $0.count == keys.count ? $0 : nil }) { _ = try result.get() }
        let first = try store(.list(prefix: "", after: nil))
        let second = try store(.list(prefix: "", after: first.keys.last))
        let isComplete = first.keys + second.keys == keys
        #expect(first.hasMore && !second.hasMore && isComplete)
        #expect(try store(.list(prefix: "t/", after: "t/19/1998x")).keys == Array(keys.suffix(11)))
        #expect(try store(.list(prefix: "t/20/", after: "t/20/2008")).keys == ["t/20/2009"])
        #expect(try store(.listDirectories(prefix: "")).keys == ["a", "a-b", "t"])
        try store(.delete(first.keys))
        try store(.delete(second.keys))
        #expect(try store(.list(prefix: "", after: nil)).keys == [])
        #expect(try store(.listDirectories(prefix: "")).keys == [])
    }

    @Test(.enabled(if: bucketURL != nil)) func aRealServerRefusesAWrongSecretOrBucket() throws {
        let stranger = PooledObjectStore(try settings("s3", overrides: ["AWS_SECRET_ACCESS_KEY": "wrong"]))
        #expect(stranger.failure(.put("key", Entropy.system.bytes(16 << 20)))?.reason == .refused)
        #expect(PooledObjectStore(try settings("s3")).failure(at: "s3://missing")?.reason == .refused)
    }

    @Test(.enabled(if: bucketURL != nil)) func aRealServerRejectsACorruptedBody() throws {
        let s3 = try settings("s3").s3.get()
        let (http, deadline) = (HTTPClient(authoritiesPath: nil), Deadline(timeoutMs: 30_000))
        let credentials = try CredentialChain(settings: s3, http: http, deadline: deadline).load()
        var request = HTTPMessage(
            method: "PUT", url: try S3Address(s3, nil).url(bucket: "needletail", key: "corrupt", region: ""),
            headers: ["content-md5": Base64.encode(HashFunction.md5.hash([1]))], body: [1])
        Signer(credentials: credentials, region: "us-east-1", service: "s3").sign(
            &request, digest: HashFunction.sha256.hash([1]))
        #expect(try http.send(request, deadline).status == 200)
        request.body = [2]
        #expect(try http.send(request, deadline).status == 400)
    }
}
