import Admin
import ArgumentParser
import Authentication
import ClientRuntime
import CommandSupport
import Metadata
import SecurityAdmin
import Vocabulary

/// The section `users` of an application's file. A user that exists keeps its password.
struct UserDeclarations {
    private let users: [(entry: Declaration, name: String, file: String?, variable: String?)]

    init(_ file: Declaration) throws {
        var names: Set<ExactText> = []
        users = try file.items("users", keys: ["name", "password-file", "password-env"]).map { entry in
            let name: String = try entry.required("name")
            _ = try entry.parse(as: CredentialOptions.self, options: [], last: ["--", name])
            guard names.insert(name.exact).inserted else {
                throw entry.problem("user \(name) is listed twice")
            }
            let (file, variable): (String?, String?) = (
                try entry.path("password-file"), try entry.text("password-env")
            )
            guard file == nil || variable == nil else {
                throw entry.problem("give either password-file or password-env")
            }
            return (entry, name, file, variable)
        }
    }

    /// - Parameter readsPasswords: false for a dry run, which then needs no secrets.
    func plan(_ plan: inout Plan, readsPasswords: Bool, _ connection: ConnectionOptions) throws {
        if users.isEmpty { return }
        let operations: UserOperations = UserOperations(try AdminSession(connection))
        let existing: Set<ExactText> = Set(try needing(.describe, operations.list).map(\.name.exact))
        for (entry, name, file, variable) in users where !existing.contains(name.exact) {
            let password: String =
                readsPasswords ? try file.map(Password.read) ?? variable.flatMap(environmentValue) ?? "" : ""
            // The variable's name is not shown, since it may be a password by mistake.
            if file == nil && variable == nil || readsPasswords && password.isEmpty {
                plan.refuse(
                    entry,
                    "the new user \(name) needs a password-file, or a password-env that names a variable with a value"
                )
            }
            plan.add(["create user \(name)"]) {
                for mechanism in ScramMechanism.allCases {
                    try needing(.alter) {
                        try operations.upsert(
                            name, mechanism, password, iterations: ScramMechanism.defaultIterations)
                    }
                }
            }
        }
    }

    static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        try needing(.describe, UserOperations(AdminSession(connection)).list).map { name, _ in
            let word: String = name.unicodeScalars.map {
                $0.isASCII && ($0.properties.isAlphabetic || $0.properties.isASCIIHexDigit)
                    ? String($0) : "_\($0.value)_"
            }.joined()
            return YAMLNode(entries: [
                ("name", YAMLNode(name)), ("password-env", YAMLNode("PASSWORD_\(word)")),
            ])
        }
    }
}

/// The section `acls`.
struct ACLDeclarations {
    private static let options: [String] = [
        "user", "principal", "host", "topic", "group", "transactional-id", "subject", "delegation-token",
        "token-owner", "operation",
    ]
    private static let flags: [String] = ["cluster", "producer", "consumer", "prefixed", "deny", "force"]

    private let acls: [(entry: Declaration, bindings: Set<ACLBinding>)]

    init(_ file: Declaration) throws {
        acls = try file.items("acls", keys: Self.options + Self.flags).map {
            ($0, try $0.parse(as: ACLAdd.self, options: Self.options, flags: Self.flags).bindings())
        }
    }

    func plan(_ plan: inout Plan, _ connection: ConnectionOptions) throws {
        guard let first = acls.first?.entry else { return }
        let session: ACLSession = try ACLSession(connection)
        guard let existing = try session.describeIfEnabled([ACLFilter()]) else {
            return plan.refuse(
                first,
                "the cluster has no authorizer, so it has no ACLs; set authorizer.class.name on every broker")
        }
        let missing: [ACLBinding] = Set(acls.flatMap(\.bindings)).subtracting(existing).sorted()
        // A grant must not be in force without its exceptions.
        for chunk in (missing.filter { $0.permission == .deny } + missing.filter { $0.permission != .deny })
            .chunks(of: 1000)
        {
            plan.add(chunk.map(ACLText.sentence)) {
                for problem in try session.create(chunk).problems { throw Failure.failed(problem) }
            }
        }
    }

    static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        // Kafka's API stores these too, and `apply` would refuse the whole file for one.
        let all: [ACLBinding] = try (ACLSession(connection).describeIfEnabled([ACLFilter()]) ?? []).filter {
            acl in
            let canMatch: Bool =
                acl.resourceType.operations.contains(acl.operation)
                && (acl.host == ACLBinding.anyHost || isIPAddress(acl.host))
            if !canMatch {
                complain("warning: left out an ACL that can never match: \(ACLText.sentence(acl))")
            }
            return canMatch
        }
        let grouped: [[ExactText]: [ACLBinding]] = Dictionary(grouping: all) {
            [
                $0.principal, $0.resourceName,
                "\($0.host) \($0.resourceType.word) \($0.patternType.name) \($0.permission.name)".exact,
            ]
        }
        return grouped.values.sorted { $0[0] < $1[0] }.map { bindings in
            let (acl, yes): (ACLBinding, YAMLNode) = (bindings[0], YAMLNode(true))
            let isPrefixed: Bool = acl.patternType == .prefixed
            let isOdd: Bool = acl.resourceName.text.utf8.contains(where: "*,".utf8.contains)
            return YAMLNode(entries: [
                ("principal", YAMLNode(acl.principal)),
                ("host", acl.host == ACLBinding.anyHost ? nil : YAMLNode(acl.host)),
                (acl.resourceType.word, acl.resourceType == .cluster ? yes : YAMLNode(acl.resourceName)),
                ("prefixed", isPrefixed ? yes : nil),
                ("operation", YAMLNode(.list(bindings.map { YAMLNode($0.operation.word) }))),
                ("deny", acl.permission == .deny ? yes : nil),
                ("force", isOdd && (isPrefixed || acl.resourceName != ACLBinding.anyResource) ? yes : nil),
            ])
        }
    }
}

/// The section `quotas`.
struct QuotaDeclarations {
    private static let clients: [String] = ["user", "client-id", "address"]

    private let quotas: [(entity: QuotaEntity, values: QuotaValues)]

    init(_ file: Declaration) throws {
        let (options, flags): ([String], [String]) = (
            Self.clients + QuotaKey.allCases.map(Self.key), Self.clients.map { "default-\($0)" }
        )
        var entities: Set<QuotaEntity> = []
        quotas = try file.items("quotas", keys: options + flags).map { entry in
            // The command would take the last of a list.
            for key in options { _ = try entry.text(key) }
            let command: QuotaSet = try entry.parse(as: QuotaSet.self, options: options, flags: flags)
            guard entities.insert(command.clients.entity).inserted else {
                throw entry.problem("these clients are listed twice")
            }
            return (command.clients.entity, command.values)
        }
    }

    private static func key(_ key: QuotaKey) -> String { String(key.option.dropFirst(2)) }

    func plan(_ plan: inout Plan, _ connection: ConnectionOptions) throws {
        if quotas.isEmpty { return }
        let session: QuotaSession = try QuotaSession(connection)
        let stored: [QuotaEntity: QuotaValues] = try session.describe(QuotaEntity(), exactly: false).reduce(
            into: [:]) { $0[$1.entity] = $1.values }
        for (entity, values) in quotas {
            let keys: [QuotaKey] = QuotaKey.allCases.filter {
                values[$0] != nil && values[$0] != stored[entity]?[$0]
            }
            let lines: [String] = keys.map {
                "quota of \(entity): \(Self.key($0)) from \(stored[entity]?[$0].map(QuotaSession.Entry.text) ?? "unset") to \(QuotaSession.Entry.text(values[$0]))"
            }
            plan.add(lines) { try session.alter(entity, keys, to: values) }
        }
    }

    static func export(_ connection: ConnectionOptions) throws -> [YAMLNode] {
        try QuotaSession(connection).describe(QuotaEntity(), exactly: false).filter { !$0.values.isEmpty }.map
        { entry in
            let names: [(String, YAMLNode?)] = zip(
                clients, [entry.entity.user, entry.entity.clientID, entry.entity.ip]
            ).map { key, name in
                switch name {
                case .any: (key, nil)
                case .default: ("default-\(key)", YAMLNode(true))
                case .named(let text): (key, YAMLNode(text))
                }
            }
            return YAMLNode(
                entries: names
                    + QuotaKey.allCases.map {
                        (key($0), entry.values[$0].map { YAMLNode(QuotaSession.Entry.text($0)) })
                    })
        }
    }
}
