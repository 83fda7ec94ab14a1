import Vocabulary

// The stored form of the values in security records, version 0. `MetadataRecord+Codec.swift` has the rules for
// changing it. Enumerations use Kafka's codes and names, so a new resource type, operation, entity type, quota key or
// mechanism needs a new `MetadataVersion`, but no new record.

extension ACLBinding {
    static let encodedBytesMin: Int = 7

    func encode(to out: inout FieldWriter) {
        out.put(resourceType.rawValue)
        out.put(resourceName.text)
        out.put(patternType.rawValue)
        out.put(principal.text)
        out.put(host)
        out.put(operation.rawValue)
        out.put(permission.rawValue)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            resourceType: try input.choice(ACLResourceType.self, "resource type"),
            resourceName: try input.string().exact,
            patternType: try input.choice(ACLPatternType.self, "pattern type"),
            principal: try input.string().exact, host: try input.string(),
            operation: try input.choice(ACLOperation.self, "ACL operation"),
            permission: try input.choice(ACLPermission.self, "ACL permission"))
    }
}

extension QuotaEntity {
    func encode(to out: inout FieldWriter) {
        out.put(components) { out, component in
            out.put(component.type)
            out.put(component.name)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        let start = input.at
        let stored = try input.array(itemBytesMin: 2) { input throws(FieldError) in
            (type: try input.string(), name: try input.nullableString())
        }
        guard let entity = try? QuotaEntity(components: stored),
            entity.components.map(\.type) == stored.map(\.type)
        else { throw .malformed(at: start, "unknown, repeated or misordered quota entity types") }
        self = entity
    }
}

extension QuotaKey {
    init(from input: inout FieldReader) throws(FieldError) {
        guard let key = QuotaKey(rawValue: try input.string()) else {
            throw input.malformed("unknown quota key")
        }
        self = key
    }
}

extension StoredScramCredential {
    func encode(to out: inout FieldWriter) {
        out.put(iterations)
        for bytes in [salt, storedKey, serverKey] { out.put(data: bytes) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        let iterations = try input.integer(Int32.self)
        guard let salt = try input.data(), let storedKey = try input.data(), let serverKey = try input.data()
        else {
            throw input.malformed("a SCRAM credential lacks its salt or a key")
        }
        self.init(salt: salt, storedKey: storedKey, serverKey: serverKey, iterations: iterations)
    }
}

extension ScramUserCredential {
    func encode(to out: inout FieldWriter) {
        out.put(user)
        out.put(mechanism)
        credential.encode(to: &out)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            user: try input.string(), mechanism: try input.integer(Int8.self),
            credential: try StoredScramCredential(from: &input))
    }
}

extension DelegationToken {
    func encode(to out: inout FieldWriter) {
        for text in [id, owner, requester] { out.put(text) }
        out.put(renewers) { $0.put($1) }
        for time in [issuedAtMs, expiresAtMs, maxAtMs] { out.put(time) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            id: try input.string(), owner: try input.string(), requester: try input.string(),
            renewers: try input.strings(), issuedAtMs: try input.integer(Int64.self),
            expiresAtMs: try input.integer(Int64.self), maxAtMs: try input.integer(Int64.self))
    }
}

extension FieldWriter {
    mutating func put(quota value: Double?) { put(value) { $0.put($1.bitPattern) } }
}

extension FieldReader {
    mutating func quota() throws(FieldError) -> Double? {
        try boolean() ? Double(bitPattern: try integer(UInt64.self)) : nil
    }

    /// The controller stores only positive, finite values, and the code that enforces quotas divides by them.
    mutating func storedQuota() throws(FieldError) -> Double? {
        guard let value = try quota() else { return nil }
        guard value > 0, value.isFinite else { throw malformed("a quota is not a positive number") }
        return value
    }
}
