import Ports

/// A parsed `remote.storage.url`.
enum StoreLocation: Equatable, Sendable {
    /// The prefix is empty or ends with a slash.
    case bucket(String, prefix: String)
    case directory(String)

    /// Errors do not repeat the URL, into which a user may have put a secret.
    init(_ url: String) throws(ObjectError) {
        let parts = url.split(separator: "/").dropFirst()
        if url.hasPrefix("file:///") {
            guard !parts.isEmpty, !url.utf8.contains(0) else {
                throw ObjectError(.refused, "the storage URL names no directory; use file:///path")
            }
            self = .directory("/" + parts.joined(separator: "/"))
            return
        }
        guard url.hasPrefix("s3://"), !url.hasPrefix("s3:///"), let bucket = parts.first else {
            throw ObjectError(.refused, "the storage URL must be s3://bucket/prefix or file:///absolute/path")
        }
        guard ObjectKey.isValid(bucket) else {
            throw ObjectError(
                .refused,
                "the storage URL has an invalid bucket name; a host and port belong in remote.storage.s3.endpoint"
            )
        }
        guard parts.allSatisfy({ ObjectKey.isValid($0, allowing: ObjectKey.prefixPunctuation) }) else {
            throw ObjectError(
                .refused,
                "the storage URL has an invalid prefix; use ASCII letters, digits and -_./\(ObjectKey.prefixPunctuation) without '.' or '..'"
            )
        }
        self = .bucket(String(bucket), prefix: parts.dropFirst().map { "\($0)/" }.joined())
    }
}
