import JSONValues
import SchemaModel

/// A permission on a subject, or on a whole context.
package struct SubjectAccess: Sendable {
    package enum Operation: Sendable { case describe, write, delete, configure }

    package let operation: Operation
    package let subject: Subject

    package init(operation: Operation, subject: Subject) {
        (self.operation, self.subject) = (operation, subject)
    }
}

/// The response to a request, and the records that must be committed before it is sent.
package struct RegistryOutcome: Sendable {
    /// Replaces 200 in the Kafka protocol, for a read of a state that may be outdated.
    package static let staleStatus: Int = 203

    package private(set) var status: Int = 200
    package let body: [UInt8]
    package private(set) var records: [RegistryRecord] = []
    /// For the audit log.
    package private(set) var change: (access: SubjectAccess, description: String)?
    package private(set) var denied: SubjectAccess?
    /// Only a deletion could outdate it, so it may be sent while the state cannot be brought up to date.
    package internal(set) var isStable: Bool = false

    /// A schema or subject is unknown, which only a current state can tell.
    package internal(set) var isMissing: Bool = false
    /// False for a known id, which is served without asking the leader.
    package internal(set) var needsCatchUp: Bool = true

    package init(repairing state: RegistryState) { (body, records) = ([], state.repairs) }

    init(text: String, isStable: Bool) { (body, self.isStable) = (Array(text.utf8), isStable) }

    init(_ json: JSON, isStable: Bool = false) { self.init(text: json.description, isStable: isStable) }

    /// - Parameter json: nil for no content.
    init(_ json: JSON?, after records: [RegistryRecord], _ access: SubjectAccess, _ description: String) {
        self.init(text: json?.description ?? "", isStable: false)
        (status, self.records, change) = (json == nil ? 204 : 200, records, (access, description))
    }

    package init(_ error: RegistryError) {
        self.init(
            ["error_code": .of(error.code), "message": .string(error.message)], isStable: error.code < 500)
        (status, denied) = (error.code < 1000 ? error.code : error.code / 100, error.denied)
        isMissing = (40401...40403).contains(error.code)
    }
}

/// The codes are Confluent's. Each starts with its HTTP status.
package struct RegistryError: Error, Sendable {
    let code: Int
    let message: String
    var denied: SubjectAccess?

    package init(_ code: Int, _ message: String) { (self.code, self.message) = (code, message) }

    static let noRoute: Self = Self(404, "HTTP 404 Not Found")
    static let noMethod: Self = Self(405, "HTTP 405 Method Not Allowed")
    static func noSubject(_ subject: Subject) -> Self { Self(40401, "Subject '\(subject)' not found.") }
    static func noVersion(_ version: Int32) -> Self { Self(40402, "Version \(version) not found.") }
    static func noSchema(_ name: String? = nil) -> Self {
        Self(40403, "Schema \(name.map { $0 + " " } ?? "")not found")
    }
    static func invalidSchema(_ reason: String) -> Self { Self(42201, "Invalid schema: \(reason)") }
    package static func notPermitted(_ message: String) -> Self { Self(42205, message) }
    package static func unavailable(_ reason: String) -> Self {
        Self(50001, "The schema registry is unavailable: \(reason).")
    }
}

/// Reports an `InvalidSchema` in the API's form.
func checkingSchema<Value>(_ body: () throws -> Value) throws(RegistryError) -> Value {
    do { return try body() } catch { throw .invalidSchema((error as? InvalidSchema)?.reason ?? "\(error)") }
}
