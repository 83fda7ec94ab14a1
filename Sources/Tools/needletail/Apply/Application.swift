import ArgumentParser
import CommandSupport
import ConfigSources
import QueueTool
import SchemaTool

/// The topics, queues, schemas, users, ACLs and quotas that a YAML file describes.
struct Application {
    /// In the order in which they are applied.
    enum Section: String, CaseIterable, ExpressibleByArgument {
        case topics, queues, schemas, users, acls, quotas
    }

    private let topics: TopicDeclarations
    private let queues: QueueDeclarations
    private let schemas: SchemaDeclarations
    private let users: UserDeclarations
    private let acls: ACLDeclarations
    private let quotas: QuotaDeclarations

    /// Checks all that needs no cluster.
    /// - Parameter path: `-` for standard input.
    init(path: String, ignoresFactor: Bool) throws {
        let bytes: [UInt8] = Array(try readInput(path, bytesMax: 32 << 20).utf8)
        let entries: [YAMLNode.Entry] = try Failure.reporting {
            try YAMLReader.entries(in: bytes, path: path)
        }
        let file: Declaration = try Declaration(
            YAMLNode(.mapping(entries)), in: path, keys: Section.allCases.map(\.rawValue))
        topics = try TopicDeclarations(file, ignoresFactor: ignoresFactor)
        queues = try QueueDeclarations(file)
        schemas = try SchemaDeclarations(file)
        users = try UserDeclarations(file)
        acls = try ACLDeclarations(file)
        quotas = try QuotaDeclarations(file)
    }

    func plan(_ command: Apply) throws -> Plan {
        var plan: Plan = Plan(isConfirmed: command.yes)
        let connection: ConnectionOptions = command.connection
        for section in Section.allCases where command.only.isEmpty || command.only.contains(section) {
            switch section {
            case .topics: try topics.plan(&plan, defaults: queues.topicDefaults, connection)
            case .queues: try queues.plan(&plan, listed: topics.topics, connection)
            case .schemas: try schemas.plan(&plan, connection)
            case .users: try users.plan(&plan, readsPasswords: !command.dryRun, connection)
            case .acls: try acls.plan(&plan, connection)
            case .quotas: try quotas.plan(&plan, connection)
            }
        }
        return plan
    }

    static func export(_ section: Section, _ connection: ConnectionOptions) throws -> [YAMLNode] {
        switch section {
        case .topics: try TopicDeclarations.export(connection)
        case .queues: try QueueDeclarations.export(connection)
        case .schemas: try SchemaDeclarations.export(connection)
        case .users: try UserDeclarations.export(connection)
        case .acls: try ACLDeclarations.export(connection)
        case .quotas: try QuotaDeclarations.export(connection)
        }
    }
}
