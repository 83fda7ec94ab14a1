package import JSONValues
import Vocabulary

extension JSON {
    /// A key, value or header value. Bytes that are not UTF-8 go into a field with the suffix `Base64`.
    package static func field(_ name: String, _ bytes: ArraySlice<UInt8>?) -> (String, JSON) {
        guard let bytes else { return (name, .null) }
        return text(bytes).map { (name, .string($0)) } ?? (
            name + "Base64", .string(Base64.encode(Array(bytes)))
        )
    }

    /// `name` is always there. If it had to replace invalid UTF-8, `nameBase64` has the exact bytes.
    package static func header(name: ArraySlice<UInt8>, value: ArraySlice<UInt8>?) -> JSON {
        let exact = field("name", name)
        let approximate = exact.0 == "name" ? [] : [("name", string(String(decoding: name, as: UTF8.self)))]
        return .object(approximate + [exact, field("value", value)])
    }
}
