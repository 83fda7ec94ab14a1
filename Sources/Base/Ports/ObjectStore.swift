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

    package init(_ operation: Operation, at url: String? = nil) {
        (self.operation, self.url) = (operation, url)
    }
}

package struct ObjectResponse: Sendable {
    package let bytes: [UInt8]
    package let keys: [String]
    /// The listing continues after its last key.
    package let hasMore: Bool

    package init(bytes: [UInt8] = [], keys: [String] = [], hasMore: Bool = false) {
        (self.bytes, self.keys, self.hasMore) = (bytes, keys, hasMore)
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
