import Records
import SchemaModel
import SchemaRegistry
import Schemas
import Vocabulary

/// Checks the keys, or the values, of one batch. Consecutive records with one schema share its lookup.
struct FieldCheck {
    enum Failure: Error {
        case invalid(String)
        case postponed
        case unavailable(String)
    }

    private static let lookupSteps: Int = 100
    /// A byte or step of JSON takes about as long as this many steps of the binary formats.
    private static let jsonFactor: Int = 4

    private let isKey: Bool
    private let rule: SchemaValidation.Rule
    private let rules: SchemaValidation
    private let snapshot: SchemaSnapshot
    private let cache: ParseCache
    private let phase: SchemaInspector.Phase
    private let isOnLoop: Bool
    private var tag: SchemaTag?
    private var stored: StoredSchema?
    /// Nil if the id is enough, or the schema cannot be parsed. `EnforcementMonitor` reports that.
    private var parsed: (any ParsedSchema)?
    private var isJSON: Bool = false
    private var isEncoded: Bool = false
    private var recordName: ExactText?

    init(
        isKey: Bool, _ rules: SchemaValidation, _ snapshot: SchemaSnapshot, _ cache: ParseCache,
        _ phase: SchemaInspector.Phase
    ) {
        (self.isKey, self.rules, self.snapshot, self.cache, self.phase) = (
            isKey, rules, snapshot, cache, phase
        )
        (rule, isOnLoop) = (isKey ? rules.key : rules.value, phase == .onLoop)
    }

    private var part: String { isKey ? "key" : "value" }

    mutating func check(_ record: RecordView, in records: UnsafeRawBufferPointer, steps: inout Int)
        throws(Failure)
    {
        guard rule.level != .off, let range = isKey ? record.key : record.value else { return }
        if isOnLoop, steps <= 0 { throw .postponed }
        let field = UnsafeRawBufferPointer(rebasing: records[range])
        let header = record.headerCount == 0 ? nil : header(of: record, in: records)
        guard let tag = SchemaTag(header ?? field) else {
            throw .invalid("the \(part) has no schema id; use a schema registry serializer")
        }
        if tag != self.tag {
            steps -= Self.lookupSteps
            try resolve(tag)
        }
        guard parsed != nil else { return }
        guard let header else {
            return try check(
                payload: UnsafeRawBufferPointer(rebasing: field[tag.byteCount...]), steps: &steps)
        }
        guard stored?.format == .protobuf else { return try check(payload: field, steps: &steps) }
        guard let indexes = tag.messageIndexes(in: header) else {
            throw .invalid("the \(part)'s schema header has invalid message indexes")
        }
        try (indexes + field).withUnsafeBufferPointer { joined throws(Failure) in
            try check(payload: UnsafeRawBufferPointer(joined), steps: &steps)
        }
    }

    /// The last one, which deserializers use.
    private func header(of record: RecordView, in records: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer?
    {
        let name = SchemaTag.headerName(isKey: isKey).utf8
        var found: Range<Int>?
        try? forEachHeader(of: record, in: records.bytes) { key, value in
            if key.count == name.count, records[key].elementsEqual(name) { found = value }
        }
        return found.map { UnsafeRawBufferPointer(rebasing: records[$0]) }
    }

    private mutating func resolve(_ tag: SchemaTag) throws(Failure) {
        (self.tag, recordName) = (nil, nil)
        guard
            let schema = snapshot.state.schema(
                tag, near: Subject(context: rules.context, name: "\(rules.topic)-\(part)"))
        else {
            throw unknown("the \(part)'s schema \(tag) is not in the registry")
        }
        (stored, isJSON, isEncoded) = (schema, schema.format == .json, schema.encodesPayload)
        if rule.strategy == .topic { try requireRegistered(tag, under: "\(rules.topic)-\(part)") }
        if rule.level == .payload || rule.strategy != .topic {
            if isOnLoop {
                guard let outcome = cache.cached(schema) else { throw .postponed }
                parsed = try? outcome.get()
            } else {
                parsed = try? cache.parsed(schema, in: snapshot.state)
            }
        }
        self.tag = tag
    }

    private mutating func check(payload: UnsafeRawBufferPointer, steps: inout Int) throws(Failure) {
        guard let parsed, let tag else { return }
        if rule.strategy != .topic {
            guard let name = parsed.recordName(of: payload) else {
                throw .invalid("the \(part) has no record name, which \(rule.strategy.rawValue) needs")
            }
            if name.exact != recordName {
                try requireRegistered(tag, under: rule.strategy == .record ? name : "\(rules.topic)-\(name)")
            }
            recordName = name.exact
        }
        guard rule.level == .payload, !isEncoded else { return }
        let factor = isJSON ? Self.jsonFactor : 1
        steps -= isJSON ? payload.count * factor : payload.count / 8
        if isOnLoop, steps <= 0 { throw .postponed }
        // The verdict must not depend on the rest of the batch.
        let allowed = isOnLoop ? steps / factor : WorkBudget(payloadBytes: payload.count).remaining
        var budget = WorkBudget(steps: allowed)
        defer { steps -= (allowed - budget.remaining) * factor }
        do { try parsed.validate(payload, budget: &budget) } catch {
            if isOnLoop, error.isOverLimit || budget.remaining < 0 { throw .postponed }
            throw invalid(
                "the \(part) \(error.isOverLimit ? "cannot be checked against" : "does not match") schema \(tag) at \(error)"
            )
        }
    }

    private func requireRegistered(_ tag: SchemaTag, under name: String) throws(Failure) {
        let subject = Subject(context: rules.context, name: name)
        if let stored, snapshot.state.contains(stored, in: subject) { return }
        throw unknown("the \(part)'s schema \(tag) is not registered under the subject \(subject)")
    }

    private func unknown(_ message: String) -> Failure {
        guard case .caughtUp(let problem) = phase else { return .postponed }
        return problem.map(Failure.unavailable) ?? invalid(message)
    }

    private func invalid(_ message: String) -> Failure {
        .invalid(Escape.terminal(String(decoding: message.utf8.prefix(1000), as: UTF8.self)))
    }
}
