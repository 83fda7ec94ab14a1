package import Admin
import Client
package import Messages
package import Metadata
import Vocabulary

/// The client quota requests (KIP-546).
package struct QuotaOperations {
    package typealias Entry = (entity: QuotaEntity, values: QuotaValues)

    private let connection: any AdminConnection

    package init(_ connection: any AdminConnection) { self.connection = connection }

    /// Includes the entity types and keys that this version does not know.
    package func entries(_ entity: QuotaEntity, exactly: Bool) throws -> [DescribeClientQuotasResponse
        .EntryData]
    {
        var request = DescribeClientQuotasRequest(strict: exactly)
        request.components = entity.components.map { type, name in
            var component = DescribeClientQuotasRequest.ComponentData(entityType: type)
            // 0 matches the name, and 1 the default.
            component.matchType = name == nil ? 1 : 0
            component.match = name
            return component
        }
        let response = try connection.call(request)
        try ClientError.check(response.errorCode, response.errorMessage)
        return response.entries ?? []
    }

    /// - Parameter exactly: excludes entities that have further components.
    package func describe(_ entity: QuotaEntity, exactly: Bool) throws -> [Entry] {
        let entries = try entries(entity, exactly: exactly).map { entry in
            func name(_ type: String) -> QuotaEntity.Name {
                guard let component = entry.entity.first(where: { $0.entityType == type }) else {
                    return .any
                }
                return component.entityName.map { .named($0.exact) } ?? .default
            }
            var values = QuotaValues()
            for quota in entry.values {
                if let key = QuotaKey(rawValue: quota.key) { values[key] = quota.value }
            }
            let entity = QuotaEntity(user: name("user"), clientID: name("client-id"), ip: name("ip"))
            return Entry(entity: entity, values: values)
        }
        return entries.sorted { $0.entity < $1.entity }
    }

    /// Removes each key that has no value.
    package func alter(_ entity: QuotaEntity, _ keys: [QuotaKey], to values: QuotaValues) throws {
        try alter(entity.components, to: keys.map { ($0.rawValue, values[$0]) })
    }

    package func alter(_ entity: [(type: String, name: String?)], to values: [(String, Double?)]) throws {
        let entry = AlterClientQuotasRequest.EntryData(
            entity: entity.map { type, name in .init(entityType: type, entityName: name) },
            ops: values.map { key, value in .init(key: key, value: value ?? 0, remove: value == nil) })
        let request = AlterClientQuotasRequest(entries: [entry])
        for result in try connection.call(request).entries {
            try ClientError.check(result.errorCode, result.errorMessage)
        }
    }
}
