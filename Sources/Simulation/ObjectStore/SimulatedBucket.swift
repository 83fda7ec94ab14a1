import Ports

/// The objects of a bucket, which several clusters can share.
final class SimulatedBucket {
    private var objects: [String: [UInt8]] = [:]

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
            return .success(
                ObjectResponse(bytes: range.map { Array(bytes[$0.clamped(to: bytes.indices)]) } ?? bytes))
        case .put(let key, let bytes):
            if let old = objects.updateValue(bytes, forKey: root + key), old != bytes,
                !key.split(separator: "/").contains("leases")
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
