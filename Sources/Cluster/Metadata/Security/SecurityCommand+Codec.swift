import Vocabulary

// Security commands and replies between brokers: a type, then the fields in order.

extension SecurityCommand {
    /// Never reused, never renumbered.
    private enum Kind: UInt64 {
        case createACLs = 1
        case deleteACLs, alterQuotas, alterScram, bootstrapScram, createToken, renewToken, expireToken
    }

    private var kind: Kind {
        switch self {
        case .createACLs: .createACLs
        case .deleteACLs: .deleteACLs
        case .alterQuotas: .alterQuotas
        case .alterScram: .alterScram
        case .bootstrapScram: .bootstrapScram
        case .createToken: .createToken
        case .renewToken: .renewToken
        case .expireToken: .expireToken
        }
    }

    @_optimize(none)
    func encode(to out: inout FieldWriter) {
        out.put(type: kind)
        switch self {
        case .createACLs(let acls): out.put(acls) { $1.encode(to: &$0) }
        case .deleteACLs(let filters): out.put(filters) { $1.encode(to: &$0) }
        case .alterQuotas(let changes, let validateOnly):
            out.put(changes) { $1.encode(to: &$0) }
            out.put(validateOnly)
        case .alterScram(let changes): out.put(changes) { $1.encode(to: &$0) }
        case .bootstrapScram(let users): out.put(users) { $1.encode(to: &$0) }
        case .createToken(let id, let owner, let requester, let renewers, let maxLifetimeMs):
            for text in [id, owner, requester] { out.put(text) }
            out.put(renewers) { $0.put($1) }
            out.put(maxLifetimeMs)
        case .renewToken(let id, let principal, let periodMs),
            .expireToken(let id, let principal, let periodMs):
            out.put(id)
            out.put(principal)
            out.put(periodMs)
        }
    }

    @_optimize(none)
    init(from input: inout FieldReader) throws(FieldError) {
        switch try input.type(Kind.self) {
        case .createACLs:
            self = .createACLs(
                try input.array(itemBytesMin: ACLBinding.encodedBytesMin, ACLBinding.init(from:)))
        case .deleteACLs: self = .deleteACLs(try input.array(itemBytesMin: 7, ACLFilter.init(from:)))
        case .alterQuotas:
            self = .alterQuotas(
                try input.array(itemBytesMin: 2, QuotaChange.init(from:)), validateOnly: try input.boolean())
        case .alterScram: self = .alterScram(try input.array(itemBytesMin: 3, ScramChange.init(from:)))
        case .bootstrapScram:
            self = .bootstrapScram(try input.array(itemBytesMin: 9, ScramUserCredential.init(from:)))
        case .createToken:
            self = .createToken(
                id: try input.string(), owner: try input.string(), requester: try input.string(),
                renewers: try input.strings(), maxLifetimeMs: try input.integer(Int64.self))
        case .renewToken:
            self = .renewToken(
                id: try input.string(), by: try input.string(), periodMs: try input.integer(Int64.self))
        case .expireToken:
            self = .expireToken(
                id: try input.string(), by: try input.string(), periodMs: try input.integer(Int64.self))
        }
    }
}

extension SecurityReply {
    /// Never reused, never renumbered.
    private enum Kind: UInt64 {
        case results = 1
        case deletedACLs, token
    }

    @_optimize(none)
    func encode(to out: inout FieldWriter) {
        switch self {
        case .results(let results):
            out.put(type: Kind.results)
            out.put(results) { (out: inout FieldWriter, error: MetadataError?) in
                out.put(error != nil)
                error?.encode(to: &out)
            }
        case .deletedACLs(let matches):
            out.put(type: Kind.deletedACLs)
            out.put(matches) { (out: inout FieldWriter, acls: [ACLBinding]) in
                out.put(acls) { $1.encode(to: &$0) }
            }
        case .token(let token):
            out.put(type: Kind.token)
            token.encode(to: &out)
        }
    }

    @_optimize(none)
    init(from input: inout FieldReader) throws(FieldError) {
        switch try input.type(Kind.self) {
        case .results:
            self = .results(
                try input.array { input throws(FieldError) in try input.optional(MetadataError.init(from:)) })
        case .deletedACLs:
            self = .deletedACLs(
                try input.array { input throws(FieldError) in
                    try input.array(itemBytesMin: ACLBinding.encodedBytesMin, ACLBinding.init(from:))
                })
        case .token: self = .token(try DelegationToken(from: &input))
        }
    }
}

extension ACLFilter {
    fileprivate func encode(to out: inout FieldWriter) {
        out.put(resourceType) { $0.put($1.rawValue) }
        out.put(resourceName?.text)
        out.put(pattern.rawValue)
        out.put(principal?.text)
        out.put(host?.text)
        out.put(operation) { $0.put($1.rawValue) }
        out.put(permission) { $0.put($1.rawValue) }
    }

    fileprivate init(from input: inout FieldReader) throws(FieldError) {
        self.init()
        if try input.boolean() { resourceType = try input.choice(ACLResourceType.self, "resource type") }
        resourceName = try input.nullableString()?.exact
        pattern = try input.choice(Pattern.self, "pattern filter")
        principal = try input.nullableString()?.exact
        host = try input.nullableString()?.exact
        if try input.boolean() { operation = try input.choice(ACLOperation.self, "ACL operation") }
        if try input.boolean() { permission = try input.choice(ACLPermission.self, "ACL permission") }
    }
}

extension QuotaChange {
    fileprivate func encode(to out: inout FieldWriter) {
        entity.encode(to: &out)
        out.put(settings) { out, setting in
            out.put(setting.key)
            out.put(quota: setting.value)
        }
    }

    fileprivate init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            entity: try QuotaEntity(from: &input),
            settings: try input.array(itemBytesMin: 2) { input throws(FieldError) in
                Setting(key: try input.string(), value: try input.quota())
            })
    }
}

extension ScramChange {
    fileprivate func encode(to out: inout FieldWriter) {
        out.put(user)
        out.put(mechanism)
        out.put(credential) { $1.encode(to: &$0) }
    }

    fileprivate init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            user: try input.string(), mechanism: try input.integer(Int8.self),
            credential: try input.optional(StoredScramCredential.init(from:)))
    }
}
