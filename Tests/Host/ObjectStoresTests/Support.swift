import Foundation
import ObjectStores
import Ports

let staticKeys: [String: String] = ["AWS_ACCESS_KEY_ID": "static", "AWS_SECRET_ACCESS_KEY": "secret"]

/// Every AWS service is at `server`, so that no test can leave this machine.
func makeStore(
    _ server: MockServer, url: String = "s3://bucket/root", timeoutMs: Int = 30_000,
    environment: [String: String] = staticKeys, properties: [String: String] = [:]
) throws -> PooledObjectStore {
    let local = [
        "AWS_ENDPOINT_URL": server.url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": server.url,
        "AWS_EC2_METADATA_DISABLED": "true",
    ]
    return PooledObjectStore(
        try StoreSettings(
            url: url, timeoutMs: Int64(timeoutMs), property: { properties[$0] },
            environment: local.merging(environment) { $1 }))
}

extension PooledObjectStore {
    @discardableResult
    func callAsFunction(_ operation: ObjectRequest.Operation) throws -> ObjectResponse {
        try run(ObjectRequest(operation))
    }

    func failure(_ operation: ObjectRequest.Operation = .get("key", nil), at url: String? = nil)
        -> ObjectError?
    {
        do { _ = try run(ObjectRequest(operation, at: url)) } catch { return error }
        return nil
    }
}

final class Scratch: Sendable {
    let path: String = NSTemporaryDirectory() + "needletail-store-\(UUID())"

    init() { mkdir(path, 0o700) }
    deinit { try? FileManager.default.removeItem(atPath: path) }

    @discardableResult
    func write(_ name: String, _ text: String) throws -> String {
        try text.write(toFile: "\(path)/\(name)", atomically: false, encoding: .utf8)
        return "\(path)/\(name)"
    }

    func contents() throws -> [String] { try FileManager.default.subpathsOfDirectory(atPath: path).sorted() }
}
