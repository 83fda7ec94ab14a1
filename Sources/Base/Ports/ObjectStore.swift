/// A bucket, or a directory that stands in for one. Reads and listings see every completed write.
package protocol ObjectStore: AnyObject, Sendable {
    /// Does not block. `completion` runs once, on any thread, within a bounded time unless the process stops.
    /// A write that has failed may still take effect.
    func submit(_ request: ObjectRequest, completion: @escaping @Sendable (ObjectResult) -> Void)
}

package typealias ObjectResult = Result<ObjectResponse, ObjectError>

package struct ObjectRequest: Sendable {
    /// Keys are relative to the store's prefix. They consist of ASCII letters, digits and `-_./`.
    package enum Operation: Sendable {
        /// Returns fewer bytes, or none, if the object ends before the range does.
        case get(String, Range<Int>?)
        /// Atomic and durable. The store verifies a checksum of the bytes.
        case put(String, [UInt8])
        /// At most `keysMax`. A missing key is no error.
        case delete([String])
        /// Up to `keysMax` keys that are greater than `after`, in byte order. The prefix is empty or ends with a slash.
        case list(prefix: String, after: String?)
        /// All distinct names between the prefix and the next slash, sorted.
        case listDirectories(prefix: String)
    }

    package static let keysMax: Int = 1000

    package let operation: Operation
    /// Nil for `remote.storage.url`. A restored cluster also uses the location of its original.
    package let url: String?
    /// How the caller divides the bytes of a `get`. A store may receive them in these parts, which saves a copy.
    package let partSizes: [Int]

    package init(_ operation: Operation, at url: String? = nil, partSizes: [Int] = []) {
        (self.operation, self.url, self.partSizes) = (operation, url, partSizes)
    }
}

package struct ObjectResponse: Sendable {
    private let parts: [[UInt8]]
    package let keys: [String]
    /// The listing continues after its last key.
    package let hasMore: Bool

    package init(bytes: [UInt8] = [], keys: [String] = [], hasMore: Bool = false) {
        (parts, self.keys, self.hasMore) = ([bytes], keys, hasMore)
    }

    package init(parts: [[UInt8]]) { (self.parts, keys, hasMore) = (parts, [], false) }

    package var bytes: [UInt8] { parts.count == 1 ? parts[0] : Array(parts.joined()) }
    package var byteCount: Int { parts.reduce(0) { $0 + $1.count } }

    /// The last parts are short or empty if the object ended early.
    package func parts(of sizes: [Int]) -> [[UInt8]] {
        if parts.map(\.count) == sizes { return parts }
        var rest = bytes[...]
        return sizes.map { size in
            defer { rest = rest.dropFirst(size) }
            return Array(rest.prefix(size))
        }
    }
}

package struct ObjectError: Error, Equatable, Sendable, CustomStringConvertible {
    package enum Reason: Sendable {
        /// The bucket exists, and the key does not.
        case notFound
        case corrupt
        /// Down, slow or throttling.
        case unavailable
        /// Credentials, permissions or configuration are wrong.
        case refused
    }

    package let reason: Reason
    /// Names the key and the cause. Holds no secret.
    package let description: String

    package init(_ reason: Reason, _ description: String) {
        (self.reason, self.description) = (reason, description)
    }

    /// A retry will not help.
    package var isDataLoss: Bool { reason == .notFound || reason == .corrupt }
}

extension ObjectError {
    package static let noStore: ObjectError = ObjectError(
        .refused, "this broker needs remote.storage.url, without remote.log.storage.system.enable=false")
}
