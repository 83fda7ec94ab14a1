/// A schema of one format, with its references resolved. It is immutable, so threads share it.
///
/// A payload is a record's key or value without the schema id. For Protobuf it starts with the message indexes.
package protocol ParsedSchema: AnyObject, Sendable {
    /// - Parameters:
    ///   - imports: Every direct and indirect reference, each after those that it refers to.
    ///   - isNew: False for a stored schema, which a more tolerant registry may have accepted.
    init(text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema)

    /// An estimate of the memory that it alone holds.
    var reservedBytes: Int { get }

    /// The parts of the schema that `validate` cannot check, each with its location. They reject no payload.
    var unenforced: [String] { get }

    /// The text that the registry stores. Two schemas with the same text and references share an id.
    func storedText(normalized: Bool) -> String

    /// The text for the REST API's `format` parameter, or nil if this kind of schema has no such format.
    func text(format: String) -> String?

    /// The name that record name strategies use for this payload's subject.
    func recordName(of payload: UnsafeRawBufferPointer) -> String?

    /// Why this schema cannot read data that was written with `writer`. Empty if it can.
    func incompatibilities(reading writer: Self, lenient: Bool, budget: inout WorkBudget)
        throws(InvalidSchema)
        -> [String]

    func validate(_ payload: UnsafeRawBufferPointer, budget: inout WorkBudget) throws(Violation)

    /// The payload as JSON text on one line.
    func decode(_ payload: UnsafeRawBufferPointer) throws(Violation) -> String

    /// The inverse of `decode`. `message` selects a Protobuf message type other than the first.
    func encode(json: [UInt8], message: String?) throws(Violation) -> [UInt8]
}

extension ParsedSchema {
    package var reservedBytes: Int { 0 }
    package var unenforced: [String] { [] }
}

/// A referenced schema, under the name by which it is imported.
package struct SchemaImport: Sendable {
    package let name: String
    package let text: String

    package init(name: String, text: String) { (self.name, self.text) = (name, text) }
}

package struct InvalidSchema: Error, Equatable {
    package let reason: String

    package init(_ reason: String) { self.reason = reason }
}

/// Why a payload does not match its schema. It may name fields and map keys, but never holds a value.
package struct Violation: Error, Equatable, CustomStringConvertible {
    /// For example `.items[2].price`. Empty for the payload as a whole.
    package private(set) var path: String = ""
    package let reason: String
    /// The payload exceeds a documented limit, so it is unknown whether it matches.
    package private(set) var isOverLimit: Bool = false

    package init(_ reason: String) { self.reason = reason }

    /// The start of the payload matches, which is enough for most Avro deserializers.
    package static let extraBytes: Violation = Violation("extra bytes after the value")

    package init(overLimit reason: String) { (self.reason, isOverLimit) = (reason, true) }

    package var description: String { "$\(path): \(reason)" }

    /// The path is built while the error propagates, so a valid payload does not pay for it.
    package func inside(field: String) -> Violation {
        prefixed("." + String(field.unicodeScalars.prefix(100)))
    }

    package func inside(index: Int) -> Violation { prefixed("[\(index)]") }

    private func prefixed(_ step: String) -> Violation {
        var copy = self
        copy.path = step + path
        return copy
    }
}
