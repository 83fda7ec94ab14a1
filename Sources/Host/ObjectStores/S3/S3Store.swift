import HTTPClients
import Ports

/// Translates one operation into S3 requests.
struct S3Store {
    let client: S3Client
    let bucket: String
    /// Empty, or ends with a slash.
    let root: String
    let deadline: Deadline

    func perform(_ request: ObjectRequest) throws(ObjectError) -> ObjectResponse {
        switch request.operation {
        case .get(let key, let range?) where range.isEmpty: _ = try get(key, 0..<1)
        case .get(let key, let range): return try get(key, range, partSizes: request.partSizes)
        case .put(let key, let bytes):
            _ = try send(S3Client.Call(method: "PUT", key: root + key, body: bytes))
        case .delete(let keys): if !keys.isEmpty { try delete(keys) }
        case .list(let prefix, let after): return try list(prefix, after: after)
        case .listDirectories(let prefix): return ObjectResponse(keys: try directories(prefix))
        }
        return ObjectResponse()
    }

    private func send(_ call: S3Client.Call) throws(ObjectError) -> S3Client.Reply {
        try client.send(call, bucket: bucket, deadline)
    }

    /// Callers take a short result for the end of the object, so every response must prove that it is complete.
    private func get(_ key: String, _ range: Range<Int>?, partSizes: [Int] = []) throws(ObjectError)
        -> ObjectResponse
    {
        let response = try send(
            S3Client.Call(method: "GET", key: root + key, range: range, partSizes: partSizes)
        ).response
        let object = ObjectResponse(parts: response.parts ?? [response.body])
        switch (response.status, range) {
        case (416, _?): return ObjectResponse()
        case (200, _) where response.isDelimited || object.byteCount == range?.count: return object
        case (206, let range?):
            let numbers = (response.headers["content-range"] ?? "").split { !$0.isNumber }.compactMap {
                Int($0)
            }
            let expected = range.clamped(to: 0..<(numbers.count == 3 ? numbers[2] : .max))
            if numbers.first == range.lowerBound, object.byteCount == expected.count {
                return object
            }
        default: break
        }
        throw ObjectError(.unavailable, "the response has no length, or not the requested range")
    }

    private func delete(_ keys: [String]) throws(ObjectError) {
        let escaped = root.replacing("&", with: "&amp;")
        let objects = keys.map { "<Object><Key>\(escaped)\($0)</Key></Object>" }.joined()
        let body =
            "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Quiet>true</Quiet>\(objects)</Delete>"
        do throws(ObjectError) {
            _ = try send(
                S3Client.Call(
                    method: "POST", query: ["delete": ""], body: Array(body.utf8), result: "DeleteResult"))
        } catch {
            // Some stores lack DeleteObjects, and a policy can deny it alone. If the time runs out here, the next
            // collection lists only the keys that are left.
            guard error.reason == .refused else { throw error }
            try deleteSingly(keys)
        }
    }

    /// A locked object does not keep the others. Many refusals in a row mean that the store permits no deletion.
    private func deleteSingly(_ keys: [String]) throws(ObjectError) {
        var refusals: (first: ObjectError?, inARow: Int) = (nil, 0)
        for key in keys where refusals.inARow < 16 {
            do throws(ObjectError) {
                _ = try send(S3Client.Call(method: "DELETE", key: root + key))
                refusals.inARow = 0
            } catch {
                if error.reason == .notFound { continue }
                guard error.reason == .refused else { throw error }
                refusals = (refusals.first ?? error, refusals.inARow + 1)
            }
        }
        if let error = refusals.first { throw error }
    }

    private func list(_ prefix: String, after: String?) throws(ObjectError) -> ObjectResponse {
        var query = ["prefix": root + prefix]
        if let after, after > prefix {
            guard after.hasPrefix(prefix) else { return ObjectResponse() }
            query["start-after"] = root + after
        }
        while true {
            let (names, hasMore, _) = try nextPage(&query, of: "Contents", "Key")
            // Other tools leave keys that no request could name, such as folder markers.
            let keys = names.map { prefix + $0 }.filter { ObjectKey.isValid($0) && $0 > after ?? "" }.sorted()
            if keys.isEmpty, hasMore { continue }
            return ObjectResponse(
                keys: Array(keys.prefix(ObjectRequest.keysMax)),
                hasMore: hasMore || keys.count > ObjectRequest.keysMax)
        }
    }

    private func directories(_ prefix: String) throws(ObjectError) -> [String] {
        var query = ["prefix": root + prefix, "delimiter": "/"]
        var found: Set<String> = []
        while true {
            let (names, hasMore, server) = try nextPage(&query, of: "CommonPrefixes", "Prefix")
            for name in names.map({ String($0.dropLast()) }) where ObjectKey.isValid(name) {
                // SeaweedFS still lists a directory after its last key is deleted.
                if server.hasPrefix("SeaweedFS") {
                    deadline.restart()
                    if try list("\(prefix)\(name)/", after: nil).keys.isEmpty { continue }
                }
                found.insert(name)
            }
            if !hasMore { return found.sorted() }
        }
    }

    /// Returns names without the query's prefix, and advances the query to the following page.
    private func nextPage(_ query: inout [String: String], of entry: String, _ field: String)
        throws(ObjectError) -> (names: [String], hasMore: Bool, server: String)
    {
        query["list-type"] = "2"
        query["max-keys"] = String(ObjectRequest.keysMax)
        let (response, page) = try send(
            S3Client.Call(method: "GET", query: query, result: "ListBucketResult"))
        let hasMore = page?["IsTruncated"]?.text == "true"
        if hasMore {
            guard let token = page?["NextContinuationToken"]?.text, !token.isEmpty,
                token != query["continuation-token"]
            else {
                throw ObjectError(.unavailable, "the listing is truncated, but has no new continuation token")
            }
            query["continuation-token"] = token
        }
        let prefix = query["prefix"] ?? ""
        let names = (page?.all(entry) ?? []).compactMap { $0[field]?.text }.filter { $0.hasPrefix(prefix) }
        return (names.map { String($0.dropFirst(prefix.count)) }, hasMore, response.headers["server"] ?? "")
    }
}
