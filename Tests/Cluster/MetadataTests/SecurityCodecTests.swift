import Assembly
import Controller
import Metadata
import Testing
import Vocabulary

struct SecurityCodecTests {
    private static let acl: ACLBinding = .sample(.deny, .write, "t...", principal: "U:a", host: "::1")
    private static let aclHex: String = "02" + "0174" + "04" + "03553a61" + "033a3a31" + "04" + "02"
    private static let user: ScramUserCredential = .sample("u", mechanism: 2)
    private static let keysHex: String = "00001000" + "02a1" + "03b1b2" + "03c1c2"
    private static let entity: QuotaEntity = QuotaEntity(user: .named("u"), clientID: .default)
    private static let entityHex: String = "02" + "0475736572" + "010175" + "09636c69656e742d6964" + "00"
    private static let token: DelegationToken = DelegationToken(
        id: "i", owner: "o", requester: "q", renewers: ["r"], issuedAtMs: 1, expiresAtMs: 2, maxAtMs: 3)
    private static let tokenHex: String = "0169016f0171010172000000000000000100000000000000020000000000000003"
    private static let keyHex: String = "1270726f64756365725f627974655f72617465"

    /// These bytes are on disk, and must never change.
    static let records: [(record: MetadataRecord, hex: String)] = [
        (.aclCreated(acl), "1400\(aclHex)"),
        (.aclDeleted(acl), "1500\(aclHex)"),
        (
            .clientQuotaSet(entity, .producerByteRate, value: 1024),
            "1600\(entityHex)\(keyHex)014090000000000000"
        ),
        (
            .clientQuotaSet(QuotaEntity(ip: .default), .producerByteRate, value: nil),
            "16000102697000\(keyHex)00"
        ),
        (.scramCredentialSet(user), "1700017502\(keysHex)"),
        (.scramCredentialDeleted(user: "u", mechanism: 2), "1800017502"),
        (.scramBootstrapEnded, "1900"),
        (.delegationTokenSet(token), "1a00\(tokenHex)"),
        (.delegationTokenDeleted(id: "i"), "1b000169"),
    ]

    private static let filter: ACLFilter = {
        var filter = ACLFilter()
        (filter.resourceType, filter.resourceName, filter.pattern) = (.group, "g", .match)
        (filter.principal, filter.host, filter.operation, filter.permission) = ("p", "h", .read, .allow)
        return filter
    }()

    /// Brokers of different releases exchange these.
    static let commands: [(command: SecurityCommand, hex: String)] = [
        (.createACLs([acl]), "0101\(aclHex)"),
        (.deleteACLs([filter, ACLFilter()]), "0202010301016702010170010168010301030000010000" + "0000"),
        (
            .alterQuotas(
                [QuotaChange(entity: entity, settings: [.init(key: "k", value: -2)])], validateOnly: true),
            "0301\(entityHex)01016b01c00000000000000001"
        ),
        (.alterScram([user.upsertion, user.deletion]), "040201750201\(keysHex)01750200"),
        (.bootstrapScram([user]), "0501017502\(keysHex)"),
        (
            .createToken(id: "i", owner: "o", requester: "q", renewers: ["r"], maxLifetimeMs: -1),
            "060169016f0171010172ffffffffffffffff"
        ),
        (.renewToken(id: "i", by: "r", periodMs: 5), "07016901720000000000000005"),
        (.expireToken(id: "i", by: "r", periodMs: 5), "08016901720000000000000005"),
    ]

    static let replies: [(reply: SecurityReply, hex: String)] = [
        (.results([nil, MetadataError(.invalidRequest, "m")]), "01020001002a016d"),
        (.deletedACLs([[], [acl]]), "02020001\(aclHex)"),
        (.token(token), "03\(tokenHex)"),
    ]

    @Test(arguments: records)
    func `a record keeps its bytes`(record: MetadataRecord, hex: String) throws {
        #expect(record.encode().hex == hex)
        #expect(try MetadataRecord(decoding: record.encode()) == record)
        try checkDamage(to: record.encode()) { try MetadataRecord(decoding: $0).encode() }
    }

    @Test(arguments: commands)
    func `a command keeps its bytes`(command: SecurityCommand, hex: String) throws {
        let bytes = MetadataCommand.security(command).encode()
        #expect(bytes.hex == "1800" + hex)
        guard case .security(command) = try MetadataCommand(decoding: bytes) else {
            Issue.record("decoded as another command")
            return
        }
        let controller = try Cluster.secured().controller
        try checkDamage(to: bytes) { damaged in
            let decoded = try MetadataCommand(decoding: damaged)
            // Whatever a peer sends, the controller must write only records that can be read again.
            for record in (try? controller.decide(decoded, at: 1))?.records ?? [] {
                #expect((try? MetadataRecord(decoding: record.encode())) == record)
            }
            return decoded.encode()
        }
    }

    @Test(arguments: replies)
    func `a reply keeps its bytes`(reply: SecurityReply, hex: String) throws {
        let outcome = MetadataOutcome.success(.security(reply))
        #expect(outcome.encode().hex == "0c00" + hex)
        #expect(try MetadataOutcome(decoding: outcome.encode()) == outcome)
        try checkDamage(to: outcome.encode()) { try MetadataOutcome(decoding: $0).encode() }
    }

    @Test(arguments: [0, -1, Double.nan, Double.infinity])
    func `a stored quota must be a positive number`(value: Double) {
        let bytes = MetadataRecord.clientQuotaSet(Self.entity, .requestPercentage, value: value).encode()
        #expect(throws: FieldError.self) { try MetadataRecord(decoding: bytes) }
    }

    @Test func `descriptions hide SCRAM keys`() {
        let record = MetadataRecord.scramCredentialSet(Self.user)
        var dumped = ""
        dump(record, to: &dumped)
        let command = MetadataCommand.security(.alterScram([Self.user.upsertion]))
        for text in [record.redactedDescription(.all), "\(record)", String(reflecting: command), dumped] {
            #expect(text.contains("4096"))
            for byte in [0xA1, 0xB1, 0xC1] { #expect(!text.contains("\(byte)"), "\(text)") }
        }
    }

    @Test(arguments: [
        "ssl.key.password", "listener.name.x.ssl.keystore.key", "listener.name.x.plain.sasl.jaas.config",
        "listener.name.x.scram-sha-256.sasl.jaas.config", "delegation.token.secret.key",
        "a.later.release.knows",
    ])
    func `descriptions hide sensitive and unknown configs`(name: String) {
        let text = MetadataRecord.configSet(.broker(1), name: name, value: "hunter2").redactedDescription(
            .all)
        #expect(text.contains("\(name)=[hidden]") && !text.contains("hunter2"))
    }

    @Test func `descriptions show other configs`() {
        let record = MetadataRecord.configSet(.topic("t"), name: "retention.ms", value: "5")
        #expect(record.redactedDescription(.all).contains("retention.ms=5"))
    }

    /// Truncated and extended input is an error. Corrupt input is an error or a value that survives a round trip.
    private func checkDamage(to bytes: [UInt8], recode: ([UInt8]) throws -> [UInt8]) throws {
        for count in bytes.indices { #expect(throws: FieldError.self) { try recode(Array(bytes[..<count])) } }
        #expect(throws: FieldError.self) { try recode(bytes + [0]) }
        var chance = SeededGenerator(seed: UInt64(bytes.count))
        for _ in 0..<500 {
            let tail = RandomBytes.draw(upTo: 40, using: &chance)
            for damaged in [RandomBytes.spoil(bytes, using: &chance), bytes.prefix(3) + tail] {
                guard let recoded = try? recode(damaged) else { continue }
                #expect(try recode(recoded) == recoded)
            }
        }
    }
}
