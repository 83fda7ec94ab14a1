import BrokerRuntime
import Messages
import Metadata
import Requests
import Vocabulary

/// AlterClientQuotas (49). The changes of one entity succeed or fail together. Source: KIP-546, KIP-612.
struct AlterClientQuotasHandler: AnyBrokerHandler, AuditedHandler {
    typealias Request = AlterClientQuotasRequest

    private typealias Entry = Request.EntryData

    let changes: SecurityChanges

    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.alterConfigs, .cluster)]
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request, request.entries.map { _ in MetadataError(error) })
    }

    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        if request.validateOnly { return [] }
        return zip(request.entries, response.entries).map { entry, result in
            let entity = entry.entity.map { "\($0.entityType)=\($0.entityName ?? "<default>")" }
            let operations = entry.ops.map { $0.remove ? "remove \($0.key)" : "set \($0.key)=\($0.value)" }
            return AdminChange(
                Access(.alterConfigs, .cluster),
                "alter quotas of \(entity.joined(separator: ",")): \(operations.joined(separator: ", "))",
                error: result.errorCode)
        }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        var items = request.entries.map { entry in
            Result { () throws(MetadataError) in try Self.change(entry) }
        }
        var counts: [QuotaEntity: Int] = [:]
        for case .success(let change) in items { counts[change.entity, default: 0] += 1 }
        for case (let index, .success(let change)) in items.enumerated() where counts[change.entity] != 1 {
            items[index] = .failure(MetadataError(.invalidRequest, "Each entity must appear at most once."))
        }
        changes.submitEach(items) {
            .alterQuotas($0, validateOnly: request.validateOnly)
        } completion: {
            reply.send(Self.response(to: request, $0))
        }
    }

    private static func change(_ entry: Entry) throws(MetadataError) -> QuotaChange {
        QuotaChange(
            entity: try QuotaEntity(components: entry.entity.map { ($0.entityType, $0.entityName) }),
            settings: entry.ops.map { QuotaChange.Setting(key: $0.key, value: $0.remove ? nil : $0.value) })
    }

    private static func response(to request: Request, _ errors: [MetadataError?]) -> Response {
        Response(
            entries: zip(request.entries, errors).map { entry, error in
                .init(
                    errorCode: error?.code.rawValue ?? 0, errorMessage: error?.message,
                    entity: entry.entity.map { .init(entityType: $0.entityType, entityName: $0.entityName) })
            })
    }
}
