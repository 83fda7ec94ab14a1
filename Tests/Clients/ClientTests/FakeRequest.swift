import Messages
import Wire

/// A request as a fake broker receives it.
struct FakeRequest {
    let key: Int16
    let version: Int16
    let correlationID: Int32
    private let frame: [UInt8]
    private let tagsAt: Int

    init(_ frame: [UInt8]) throws {
        let span = frame.span.bytes
        var at = 4
        key = try readInt16(span, &at)
        version = try readInt16(span, &at)
        correlationID = try readInt32(span, &at)
        _ = try readNullableString(span, &at, flexible: false)
        (self.frame, tagsAt) = (frame, at)
    }

    /// - Returns: the response's frame without its length.
    func reply<R: RequestMessage>(_ type: R.Type, _ body: (R) -> R.Response) throws -> [UInt8] {
        let (frame, isFlexible) = (frame, version >= R.flexibleFrom)
        var at = tagsAt
        if isFlexible { try skipTags(frame.span.bytes, &at) }
        let response = body(try R(frame.span.bytes, &at, version: version))
        let header = withUnsafeBytes(of: correlationID.bigEndian, Array.init)
        return header + (isFlexible && key != 18 ? [0] : []) + response.encoded(version: version)
    }
}
