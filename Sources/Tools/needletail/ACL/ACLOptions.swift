import ArgumentParser
import CommandSupport
import Metadata
import Vocabulary

struct ACLResource {
    let type: ACLResourceType
    let name: String

    static let cluster: ACLResource = ACLResource(type: .cluster, name: ACLBinding.clusterName.text)

    private static let subjectOperations: [ACLOperation] = [.describe, .write, .delete, .alterConfigs, .all]

    var isSubject: Bool { type == .topic && name.exact.hasPrefix(ACLBinding.subjectPrefix) }
    var operations: [ACLOperation] { isSubject ? Self.subjectOperations : type.operations }

    /// There is only one cluster, so --prefixed does not apply to it. All subjects are a prefix.
    func pattern(prefixed: Bool) -> ACLPatternType {
        if isSubject, name == ACLBinding.subjectPrefix { return .prefixed }
        return prefixed && type != .cluster ? .prefixed : .literal
    }
}

struct ACLAccess {
    let resource: ACLResource
    let operation: ACLOperation
}

struct ACLPrincipalOptions: ParsableArguments {
    @Option(help: ArgumentHelp("A user, or '*' for all users. May be repeated.", valueName: "name"))
    var user: [String] = []
    @Option(help: ArgumentHelp("A principal, such as User:alice. May be repeated.", valueName: "type:name"))
    var principal: [String] = []
    @Option(help: ArgumentHelp("A client's IP address. May be repeated.", valueName: "address"))
    var host: [String] = []

    var all: [String] { user.map { "User:\($0)" } + principal }

    func validate() throws {
        if (user + host).contains("") { throw ValidationError("--user and --host must not be empty.") }
        if let name = user.first(where: { $0.exact.hasPrefix("User:") }) {
            throw ValidationError("--user takes a name without its type. Use --principal for '\(name)'.")
        }
        for name in principal {
            let parts = name.exact.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, !parts.contains("") else {
                throw ValidationError(
                    "'\(name)' is not TYPE:NAME, such as User:alice. Use --user for a name.")
            }
            if parts[0] != "User", parts[0].lowercased() == "user" {
                throw ValidationError("Principal types are case-sensitive. Write 'User:\(parts[1])'.")
            }
        }
    }
}

struct ACLResourceOptions: ParsableArguments {
    @Option(help: ArgumentHelp("A topic, or '*' for all. May be repeated.", valueName: "name"))
    var topic: [String] = []
    @Option(help: ArgumentHelp("A group, or '*' for all. May be repeated.", valueName: "name"))
    var group: [String] = []
    @Option(help: ArgumentHelp("A transactional id, or '*' for all. May be repeated.", valueName: "id"))
    var transactionalID: [String] = []
    @Option(help: ArgumentHelp("A schema subject, or '*' for all. May be repeated.", valueName: "name"))
    var subject: [String] = []
    @Flag(help: "The cluster.") var cluster: Bool = false
    @Option(help: ArgumentHelp("A delegation token, or '*' for all. May be repeated.", valueName: "id"))
    var delegationToken: [String] = []
    @Option(
        help: ArgumentHelp(
            "The delegation tokens of this owner, such as User:alice. May be repeated.",
            valueName: "principal"))
    var tokenOwner: [String] = []

    var all: [ACLResource] {
        let named: [(ACLResourceType, [String])] = [
            (.topic, topic), (.group, group), (.transactionalID, transactionalID),
            (.delegationToken, delegationToken), (.user, tokenOwner),
            (.topic, subject.map { ACLBinding.subjectPrefix + ($0 == "*" ? "" : $0) }),
        ]
        let resources = named.flatMap { type, names in names.map { ACLResource(type: type, name: $0) } }
        return cluster ? resources + [.cluster] : resources
    }

    func validate() throws {
        if subject.contains(where: { $0.hasPrefix(":.:") }) {
            throw ValidationError("ACLs name a subject of the default context without ':.:'.")
        }
        if subject.contains("") { throw ValidationError("--subject must not be empty.") }
        if let resource = all.first(where: { $0.name.isEmpty }) {
            throw ValidationError("\(resource.type.option) must not be empty.")
        }
    }
}

struct ACLOperationOptions: ParsableArguments {
    @Option(help: ArgumentHelp("An operation. May be repeated.", valueName: "name"))
    var operation: [ACLOperationArgument] = []
    @Flag(help: "Write, describe and create on the topics; write and describe on the transactional ids.")
    var producer: Bool = false
    @Flag(help: "Read and describe on the topics; read on the groups.") var consumer: Bool = false

    /// The operations on each resource. The roles are those of kafka-acls.sh.
    /// - Throws: `ValidationError` if an option would have no effect.
    func accesses(to resources: [ACLResource]) throws -> [ACLAccess] {
        if resources.isEmpty { throw ValidationError("Specify a resource, such as --topic or --cluster.") }
        if operation.isEmpty, !producer, !consumer {
            throw ValidationError("Specify --operation, --producer or --consumer.")
        }
        let types = resources.filter { !$0.isSubject }.map(\.type)
        if producer || consumer, !types.contains(.topic) {
            throw ValidationError("--producer and --consumer require --topic.")
        }
        if consumer, !types.contains(.group) {
            throw ValidationError("--consumer requires --group. Without a group, use --operation read.")
        }
        return try resources.flatMap { resource in
            try operations(on: resource).map { ACLAccess(resource: resource, operation: $0) }
        }
    }

    private func operations(on resource: ACLResource) throws -> [ACLOperation] {
        let (type, option) = (resource.type, resource.isSubject ? "--subject" : resource.type.option)
        var chosen = Set(operation.map(\.operation))
        if let invalid = operation.first(where: { !resource.operations.contains($0.operation) }) {
            let valid = resource.operations.map(\.word).joined(separator: ", ")
            throw ValidationError(
                "\(option) has no operation '\(invalid.operation.word)'. Choose from: \(valid).")
        }
        if producer, type == .topic { chosen.formUnion([.write, .describe, .create]) }
        if producer, type == .transactionalID { chosen.formUnion([.write, .describe]) }
        if consumer, type == .topic { chosen.formUnion([.read, .describe]) }
        if consumer, type == .group { chosen.insert(.read) }
        if chosen.isEmpty {
            throw ValidationError("No operation applies to \(option). Add --operation.")
        }
        return ACLOperation.allCases.filter(chosen.intersection(resource.operations).contains)
    }
}

/// Accepts `describe-configs`, and Kafka's spellings `DescribeConfigs` and `DESCRIBE_CONFIGS`.
struct ACLOperationArgument: ExpressibleByArgument {
    let operation: ACLOperation

    static var allValueStrings: [String] { ACLOperation.allCases.map(\.word) }

    init?(argument: String) {
        let letters = argument.lowercased().filter { $0 != "-" && $0 != "_" }
        guard let found = ACLOperation.allCases.first(where: { $0.word.filter(\.isLetter) == letters }) else {
            return nil
        }
        operation = found
    }
}
