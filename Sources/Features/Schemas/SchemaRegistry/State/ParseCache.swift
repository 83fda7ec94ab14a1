package import SchemaModel
import Schemas
import Synchronization
import Vocabulary

/// The parsed forms of the schemas in use, shared by a broker's threads.
package final class ParseCache: Sendable {
    package typealias Outcome = Result<any ParsedSchema, InvalidSchema>

    /// Holds `source`, so that no other schema gets its address.
    private typealias Entry = (source: StoredSchema, outcome: Outcome, weight: Int)

    /// An entry that is not used for a whole generation is dropped.
    private struct Generations {
        var recent: [ObjectIdentifier: Entry] = [:]
        var older: [ObjectIdentifier: Entry] = [:]
        var weight: Int = 0

        mutating func add(_ entry: Entry) {
            if weight > ParseCache.generationWeight { (recent, older, weight) = ([:], recent, 0) }
            recent[ObjectIdentifier(entry.source)] = entry
            weight += entry.weight
        }
    }

    /// In bytes of memory.
    private static let generationWeight: Int = 64 << 20
    private let entries: Mutex<Generations> = Mutex(Generations())

    package init() {}

    package func cached(_ schema: StoredSchema) -> Outcome? {
        entries.withLock {
            if let entry = $0.recent[ObjectIdentifier(schema)] { return entry.outcome }
            guard let entry = $0.older[ObjectIdentifier(schema)] else { return nil }
            $0.add(entry)
            return entry.outcome
        }
    }

    /// Too slow for an event loop.
    package func parsed(_ schema: StoredSchema, in state: RegistryState) throws(InvalidSchema)
        -> any ParsedSchema
    {
        if let known = cached(schema) { return try known.get() }
        let imports = try state.imports(schema.references, from: schema.context)
        let outcome = Outcome { () throws(InvalidSchema) in
            try schema.format.parse(schema.text, imports: imports, isNew: false)
        }
        let weight = 1024 + schema.text.utf8.count + ((try? outcome.get())?.reservedBytes ?? 0)
        entries.withLock { $0.add((schema, outcome, weight)) }
        return try outcome.get()
    }

    /// What validation cannot check. Too slow for an event loop.
    package func unenforced(_ schema: StoredSchema, in state: RegistryState) -> [String] {
        if schema.encodesPayload { return schema.contract.unenforced }
        do { return try parsed(schema, in: state).unenforced } catch { return [error.asUnenforced] }
    }
}

extension InvalidSchema {
    var asUnenforced: String { "the whole schema, which cannot be parsed: \(reason)" }
}

extension RegistryState {
    /// Every direct and indirect reference, each after its own. The first use of a name decides its version.
    func imports(_ references: [StoredSchema.Reference], from context: ExactText) throws(InvalidSchema)
        -> [SchemaImport]
    {
        var (found, seen, bytes) = ([SchemaImport](), Set<ExactText>(), 0)
        func visit(_ references: [StoredSchema.Reference], _ context: ExactText) throws(InvalidSchema) {
            for reference in references where seen.insert(reference.name).inserted {
                guard let target = self[reference.target(from: context)]?.schema else {
                    throw InvalidSchema(
                        "the referenced version \(reference.version) of subject '\(reference.subject)' does not exist"
                    )
                }
                bytes += target.text.utf8.count
                guard seen.count <= SchemaLimits.references, bytes <= SchemaLimits.resolvedBytes else {
                    throw InvalidSchema(
                        "its references exceed \(SchemaLimits.references) schemas or \(SchemaLimits.resolvedBytes) bytes"
                    )
                }
                try visit(target.references, target.context)
                found.append(SchemaImport(name: reference.name.text, text: target.text))
            }
        }
        try visit(references, context)
        return found
    }
}
