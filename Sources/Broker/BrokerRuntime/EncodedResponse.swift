import Messages
package import Vocabulary
package import Wire

/// How often each error code occurs in one response. Allocates nothing for a response without errors.
package struct ErrorCounts: Sendable {
    package private(set) var entries: [(code: ErrorCode, count: Int)] = []

    package init() {}

    package mutating func add(_ code: ErrorCode) {
        if code == .none { return }
        if let index = entries.firstIndex(where: { $0.code == code }) {
            entries[index].count += 1
        } else {
            entries.append((code, 1))
        }
    }
}

/// A complete response frame: length, header and body.
package struct EncodedResponse: Sendable {
    /// Far above any legitimate response, even with 100,000 partitions. Records have their own limits.
    package static let bytesMax: Int = 64 << 20

    /// Empty if the response exceeds `bytesMax`.
    package private(set) var frame: [UInt8] = []
    package private(set) var errors: ErrorCounts = ErrorCounts()

    package var isTooLarge: Bool { frame.isEmpty }

    /// Translates the error codes that the client's version cannot handle.
    @inline(never)
    package init(_ response: some ResponseMessage, for context: RequestContext) {
        var errors = ErrorCounts()
        var needsTranslation = false
        let translation = ErrorTranslation(apiKey: context.apiKey, version: context.version)
        response.forEachErrorCode(version: context.version) { rawCode in
            let code = ErrorCode(rawValue: rawCode) ?? .unknownServerError
            let translated = translation.translate(code)
            needsTranslation = needsTranslation || translated != code
            errors.add(translated)
        }
        if needsTranslation, var translated = response as? any TranslatableResponse {
            translated.translateErrors(translation)
            frame = Self.encode(translated, for: context)
        } else {
            frame = Self.encode(response, for: context)
        }
        if !isTooLarge { self.errors = errors }
    }

    /// The same response for another request of the same API version.
    package func readdressed(to context: RequestContext) -> EncodedResponse {
        var copy = self
        var at = 4
        if !isTooLarge { copy.frame.withUnsafeMutableBytes { writeInt32(context.correlationID, $0, &at) } }
        return copy
    }

    /// Nil if the response has no such field.
    package func throttleMs(for context: RequestContext) -> Int32? {
        throttlePosition(context).map { at in
            frame.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: at, as: Int32.self).bigEndian }
        }
    }

    package mutating func setThrottleMs(_ milliseconds: Int32, for context: RequestContext) {
        guard var at = throttlePosition(context) else { return }
        frame.withUnsafeMutableBytes { writeInt32(milliseconds, $0, &at) }
    }

    private func throttlePosition(_ context: RequestContext) -> Int? {
        guard !isTooLarge, let api = ApiKey(rawValue: context.apiKey) else { return nil }
        let header = Self.headerSize(apiKey: context.apiKey, version: context.version)
        switch ThrottleField(api, version: context.version) {
        case .at(let offset): return header + offset
        case .last: return frame.count - (context.version >= api.flexibleFrom ? 5 : 4)
        case nil: return nil
        }
    }

    /// Nil if the response was too large.
    package func decoded<Response: ResponseMessage>(apiKey: Int16, version: Int16) -> Response? {
        if isTooLarge { return nil }
        var at = Self.headerSize(apiKey: apiKey, version: version)
        do throws(WireError) {
            return try Response(frame.span.bytes, &at, version: version)
        } catch {
            invariantFailed("a locally encoded \(Response.self) does not decode: \(error)")
        }
    }

    /// ApiVersions always has the old header, because the client does not know our versions yet (KIP-511).
    private static func headerSize(apiKey: Int16, version: Int16) -> Int {
        guard let api = ApiKey(rawValue: apiKey), api != .apiVersions else { return 8 }
        return version >= api.flexibleFrom ? 9 : 8
    }

    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    private static func encode(_ response: some Message, for context: RequestContext) -> [UInt8] {
        let header = headerSize(apiKey: context.apiKey, version: context.version)
        let size = header + response.size(version: context.version)
        guard size <= bytesMax else { return [] }
        return [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            let out = UnsafeMutableRawBufferPointer(buffer)
            var at = 0
            writeInt32(Int32(size - 4), out, &at)
            writeInt32(context.correlationID, out, &at)
            if at < header { writeInt8(0, out, &at) }
            response.write(out, &at, version: context.version)
            invariant(at == size, "wrote \(at) of \(size) bytes of \(type(of: response)) v\(context.version)")
            count = size
        }
    }
}
