import Ports
import Records
import RemoteLog

/// The objects of a bucket, which several clusters can share.
final class SimulatedBucket {
    var uploads: UploadCounter = UploadCounter()
    /// It was emptied, and the operator has yet to reset it.
    var isLost: Bool = false
    /// Of segments, by directory.
    private(set) var downloadedBytes: [String: Int] = [:]
    private var objects: [String: [UInt8]] = [:]
    /// The highest metadata offset of a manifest in each directory.
    private var manifestOffsets: [String: Int64] = [:]
    /// Written after a newer manifest, or after their request had failed. Only an occasional full listing finds these.
    private var lateKeys: Set<String> = []

    /// `TOPIC_ID/PARTITION` for a partition's object.
    static func directory(of key: String) -> String {
        key.split(separator: "/").suffix(3).dropLast().joined(separator: "/")
    }

    func timelySegments(in directory: String) -> [(key: String, bytes: Int64)] {
        keys { $0.hasSuffix(".log") && !lateKeys.contains($0) && Self.directory(of: $0) == directory }.map {
            ($0, Int64(Self.batches(in: objects[$0]!).reduce(0) { $0 + $1.sizeInBytes }))
        }
    }

    /// Without the chunk table that may follow them.
    static func batches(in segment: [UInt8]) -> [BatchHeader] {
        var (headers, position) = ([BatchHeader](), 0)
        while let header = try? BatchHeader(segment.span.bytes, at: position),
            batchChecksumHolds(segment.span.bytes.extracting(position..<segment.count), header: header)
        {
            headers.append(header)
            position += header.sizeInBytes
        }
        return headers
    }

    subscript(key: String) -> [UInt8]? { objects[key] }

    func isLate(_ key: String) -> Bool { lateKeys.contains(key) }

    /// Copies the objects of one bucket to another, and deletes the first.
    func move(from old: String, to new: String) {
        func moved(_ key: String) -> String { key.hasPrefix(old) ? new + key.dropFirst(old.utf8.count) : key }
        objects = Dictionary(objects.map { (moved($0), $1) }) { $1 }
        lateKeys = Set(lateKeys.map(moved))
    }

    func contains(_ key: String) -> Bool { objects[key] != nil }

    func remove(where isRemoved: (String) -> Bool) { objects = objects.filter { !isRemoved($0.key) } }

    func markLate(_ key: String) { lateKeys.insert(key) }

    func keys(where isWanted: (String) -> Bool) -> [String] { objects.keys.filter(isWanted).sorted() }

    /// - Parameter root: the URL that the operation's keys are relative to, with a final slash.
    func apply(_ operation: ObjectRequest.Operation, under root: String, pageKeys: Int) throws(Violation)
        -> ObjectResult
    {
        switch operation {
        case .get(let key, let range):
            guard let bytes = objects[root + key] else {
                return .failure(ObjectError(.notFound, "\(key) does not exist"))
            }
            let part = range.map { Array(bytes[$0.clamped(to: bytes.indices)]) } ?? bytes
            if key.hasSuffix(".log") { downloadedBytes[Self.directory(of: key), default: 0] += part.count }
            return .success(ObjectResponse(bytes: part))
        case .put(let key, let bytes):
            let (directory, offset) = (Self.directory(of: key), BucketLayout.offset(in: key) ?? 0)
            if offset < manifestOffsets[directory] ?? 0 {
                markLate(root + key)
            } else if key.hasSuffix(".manifest") {
                manifestOffsets[directory] = offset
            }
            if let old = objects.updateValue(bytes, forKey: root + key), old != bytes,
                !key.split(separator: "/").contains("leases"), !key.hasSuffix("/heartbeat")
            {
                throw Violation("objects are never overwritten", key)
            }
        case .delete(let keys): for key in keys { objects[root + key] = nil }
        case .list(let prefix, let after):
            let found = names(below: root + prefix).map { prefix + $0 }.filter { $0 > after ?? "" }
            return .success(
                ObjectResponse(keys: Array(found.prefix(pageKeys)), hasMore: found.count > pageKeys))
        case .listDirectories(let prefix):
            let found = names(below: root + prefix).compactMap { name in
                name.firstIndex(of: "/").map { String(name[..<$0]) }
            }
            return .success(ObjectResponse(keys: Set(found).sorted()))
        }
        return .success(ObjectResponse())
    }

    private func names(below prefix: String) -> [String] {
        keys { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.utf8.count)) }
    }
}
