package import Client
import JSONValues
import SchemaModel
import SchemaRegistry
import Schemas
import Vocabulary

/// Admits records to a cluster only when each schema id in them means the same there as at their source.
///
/// An id that the source has is copied, and one that it lacks must be unknown to the target too. Where that fails, the
/// records pass only if the schema cannot read them, because they are then other binary data.
package final class SchemaGate {
    /// Per topic. Binary data may have a new mark in every record.
    private static let unknownMarksMax: Int = 256
    /// Only binary data has so many ids.
    private static let lookupsMax: Int = 10_000
    /// Fewer invalid payloads may be corrupt records.
    private static let numbersMin: Int = 8

    package let transfer: SchemaTransfer
    private let cache: ParseCache = ParseCache()
    /// By topic. They hold until the source's registry changes.
    private var admitted: [String: Set<SchemaMark>] = [:]
    private var loadedCount: Int = 0
    private var lookups: [Int32: Bool] = [:]
    /// Invalid payloads, by topic. Some numbers are valid by chance, so these decide for the later ones too.
    private var numbers: [String: [SchemaMark: Set<[UInt8]>]] = [:]

    package init(_ transfer: SchemaTransfer) { self.transfer = transfer }

    /// Those that `admit` has yet to check. Sends no request.
    package func unchecked(_ marks: Set<SchemaMark>, of topic: String) -> Set<SchemaMark> {
        if loadedCount != transfer.loadedCount { (admitted, loadedCount) = ([:], transfer.loadedCount) }
        return marks.filter {
            admitted[topic]?.contains($0) != true && numbers[topic]?[$0]?.count != Self.numbersMin
        }
    }

    /// The ids of all contexts; none without a built-in registry.
    /// - Parameter marks: their values' ids are looked up singly if the brokers are too old to list them.
    package func targetIDs(orAmong marks: some Sequence<SchemaMark>) throws -> Set<Int32> {
        do {
            return Set(try transfer.target.send("GET", ["needletail", "ids"]).items.compactMap(\.int32))
        } catch let failure as RegistryFailure {
            if failure.isOff { return [] }
            guard failure.code == 404 else { throw ClientError.unreachable(failure.description) }
            let ids = marks.compactMap { mark -> Int32? in
                if case .id(let id) = mark.tag, !mark.isKey { id } else { nil }
            }
            return Set(try ids.sorted().filter(targetHas))
        }
    }

    private func targetHas(_ id: Int32) throws -> Bool {
        if let isFound = lookups[id] { return isFound }
        guard lookups.count < Self.lookupsMax else { return false }
        var isFound = true
        do { _ = try transfer.target.schema(.id(id), near: "") } catch let failure as RegistryFailure {
            if failure.isTemporary { throw ClientError.unreachable(failure.description) }
            isFound = failure.status == 403
        }
        lookups[id] = isFound
        return isFound
    }

    /// The source's registry must have been loaded after the chunk was read.
    /// - Throws: `SchemaTransfer.Failure`, or an error of the connection.
    package func admit(
        _ marks: Set<SchemaMark>, in chunk: FetchedChunk, of topic: String, targetIDs: Set<Int32>
    ) throws {
        let (marks, source) = (unchecked(marks, of: topic), transfer.source)
        let known = marks.filter { mark in
            if case .id(let id) = mark.tag, targetIDs.contains(id) { true } else { source.knows(mark.tag) }
        }
        if !known.isEmpty { try transfer.copy(source.versions(of: topic), validateOnly: false) }
        for mark in known.map({ ("\($0)", $0) }).sorted(by: { $0.0 < $1.0 }).map(\.1) {
            if source.knows(mark.tag) {
                try copy(mark, in: chunk, of: topic)
            } else {
                try requireUnreadable(mark, in: chunk, of: topic)
            }
        }
        waive(marks.subtracting(known), of: topic)
    }

    /// Stops checking these marks, unless the topic has too many.
    package func waive(_ marks: Set<SchemaMark>, of topic: String) {
        if admitted[topic, default: []].count + marks.count <= Self.unknownMarksMax {
            admitted[topic, default: []].formUnion(marks)
        }
    }

    private func copy(_ mark: SchemaMark, in chunk: FetchedChunk, of topic: String) throws {
        do {
            try transfer.copy(transfer.source.versions(of: topic, tags: [mark.tag]), validateOnly: false)
            try requireGUID(mark.tag)
            admitted[topic, default: []].insert(mark)
        } catch let failure as SchemaTransfer.Failure {
            let readers = transfer.source.readers(of: mark.tag, cache)
            if try isReadable(mark, in: chunk, of: topic, by: readers) {
                throw failure
            }
        }
    }

    /// The target may have the same schema and id in another layout, which has another GUID.
    private func requireGUID(_ tag: SchemaTag) throws {
        guard case .guid = tag else { return }
        do { _ = try transfer.target.schema(tag, near: "") } catch let failure as RegistryFailure {
            if failure.isTemporary { throw ClientError.unreachable(failure.description) }
            guard failure.code == 40403 else { return }
            throw SchemaTransfer.Failure.refused(
                "the target has the schema \(tag) with another GUID; import the source's exact text under a free id"
            )
        }
    }

    private func requireUnreadable(_ mark: SchemaMark, in chunk: FetchedChunk, of topic: String) throws {
        var reader: (any ParsedSchema)?
        do {
            let found = try transfer.target.schema(
                mark.tag, near: FieldDecoder.subject(of: topic, isKey: mark.isKey, context: nil))
            // A registry in this mode issues no ids, so the operator has imported the source's.
            if try transfer.target.settings(of: found.subject).mode == "IMPORT" {
                return waive([mark], of: topic)
            }
            reader = try transfer.target.parse(found.source, of: found.subject).schema
        } catch let failure as RegistryFailure {
            if failure.isTemporary { throw ClientError.unreachable(failure.description) }
            // Only an unrelated context has it.
            if failure.code == 40403 { return waive([mark], of: topic) }
        }
        guard try isReadable(mark, in: chunk, of: topic, by: [reader])
        else { return }
        throw SchemaTransfer.Failure.refused(
            "a \(mark.isKey ? "key" : "value") seems to use the schema id \(mark.tag), which the target has issued, and the source has no \(TopicName.schemas) record to compare it with"
        )
    }

    /// - Parameter readers: nil stands for a schema that may read anything.
    private func isReadable(
        _ mark: SchemaMark, in chunk: FetchedChunk, of topic: String, by readers: [(any ParsedSchema)?]
    ) throws -> Bool {
        guard case .id = mark.tag, mark.form != .header else { return true }
        var (readableCount, unreadableCount) = (0, 0)
        var evidence: Set<[UInt8]> = numbers[topic]?[mark] ?? []
        try chunk.forEachMark { found, payload in
            guard found == mark else { return }
            let isRead = readers.contains { reader in
                do throws(Violation) { _ = try reader?.decode(payload) } catch {
                    // Deserializers ignore extra bytes, such as the window of a Kafka Streams key.
                    return error.isOverLimit || mark.form != .number && error == .extraBytes
                }
                return true
            }
            if isRead { readableCount += 1 } else { unreadableCount += 1 }
            if !isRead, mark.form == .number, evidence.count < Self.numbersMin {
                evidence.insert(Array(payload))
            }
        }
        guard mark.form == .number else { return readableCount > 0 }
        numbers[topic, default: [:]][mark] = evidence
        return evidence.count < Self.numbersMin && readableCount > unreadableCount
    }
}
