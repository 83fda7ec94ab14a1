package import Client
import ClientRuntime
package import CommandSupport
import SchemaClient
import Schemas
import Vocabulary

/// Finds the records of another cluster whose schema id names a schema in this one. Consumers would misread them.
package final class ForeignSchemaCheck {
    /// Binary data that only looks tagged can have as many ids as records.
    private static let lookupsMax: Int = 1000

    private let registry: RegistryClient
    private let topic: String
    /// Those that this command does not encode itself.
    private let fields: [(isKey: Bool, header: [UInt8])]
    private var problems: [Int32: String?] = [:]
    private var hasRegistry: Bool = true
    private var hasWarned: Bool = false

    package init(for topic: String, _ encoding: EncodingOptions, _ session: AdminSession) {
        (registry, self.topic) = (RegistryClient(session), topic)
        fields = [true, false].filter { $0 ? !encoding.encodesKeys : !encoding.encodesValues }.map {
            ($0, Array(SchemaTag.headerName(isKey: $0).utf8))
        }
    }

    /// - Parameter isFromHere: asked for the first record of each id.
    package func problem(of record: RecordToSend, isFromHere: () -> Bool) -> String? {
        for (isKey, header) in fields where hasRegistry {
            let tagged: [UInt8]? =
                record.headers.last { $0.keyBytes == header }?.value ?? (isKey ? record.key : record.value)
            guard case .id(let id)? = tagged?.withUnsafeBytes({ SchemaTag($0) }), id > 0 else { continue }
            if problems[id] == nil, problems.count < Self.lookupsMax {
                problems[id] = .some(isFromHere() ? nil : lookUp(id, isKey: isKey))
            }
            guard case let problem?? = problems[id] else { continue }
            return
                "its \(isKey ? "key" : "value") has schema id \(id) of another cluster, and \(problem); export it with "
                + "'consume --decode' and load it with --\(isKey ? "key" : "value")-subject, or pass --keep-schema-ids if the ids are the same"
        }
        return nil
    }

    private func lookUp(_ id: Int32, isKey: Bool) -> String? {
        do {
            let near: String = FieldDecoder.subject(of: topic, isKey: isKey, context: nil)
            return "here that id is a schema of \(try registry.schema(.id(id), near: near).subject)"
        } catch let failure as RegistryFailure where failure.status == 404 {
            if !exchange(&hasWarned, with: true) {
                complain(
                    "warning: a record seems to have schema id \(id), which this registry may give to another schema; import the schemas with their ids"
                )
            }
        } catch let failure as RegistryFailure where failure.isOff {
            hasRegistry = false
        } catch ClientError.unsupported {
            hasRegistry = false
        } catch {
            return "this cluster's registry did not say whether it has that id (\(error))"
        }
        return nil
    }
}
