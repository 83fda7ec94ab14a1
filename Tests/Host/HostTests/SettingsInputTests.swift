import Server
import Testing

struct SettingsInputTests {
    private func load(_ text: String) throws -> BrokerSettings {
        try BrokerSettings(Properties(parsing: text, source: "f"))
    }

    private func problem(_ text: String) -> String {
        #expect(throws: SettingsProblems.self) { try load(text) }?.description ?? ""
    }

    @Test(arguments: ["\n", "\r\n", "\r"])
    func `every kind of line end gives the same properties`(end: String) {
        let text = ["# comment", "a=1,\\", "  2", "b=3", ""].joined(separator: end)
        let properties = Properties(parsing: text, source: "f")
        #expect(properties["a"] == "1,2")
        #expect(properties.property("b")?.place == "f:4")
    }

    @Test func `text after a stray CR in a comment does not prevent a start`() {
        let properties = Properties(parsing: "# one\rtwo\na=1\n", source: "f")
        #expect(properties.text == "a=1\n")
        #expect(properties.warnings.map(\.place) == ["f:2"])
    }

    @Test(arguments: [
        "# one\rnode.id=2\r\nnum.partitions=3\n", "broker.rack=a\rnode.id 2\nnum.partitions=3",
        "node.id=2\u{C}\r\r\n\n",
    ])
    func `line ends can be mixed`(text: String) throws {
        #expect(try load(text).nodeID == 2)
    }

    @Test(arguments: [[0xFF, 0xFE, 0x61, 0], [0xFE, 0xFF, 0, 0x61], [0x61, 0, 0x3D, 0]] as [[UInt8]])
    func `UTF-16 is refused by name`(bytes: [UInt8]) {
        #expect(
            Properties(bytes: bytes, source: "f").problems.map(\.description) == [
                "f: the file is not UTF-8; save it as UTF-8"
            ])
    }

    @Test func `Kafka's other spellings are accepted, but not a repeated directory`() throws {
        #expect(try load("node.id=5\nlog.retention.hours=-2\nlog.cleanup.policy=compact,compact").nodeID == 5)
        #expect(problem("log.dirs=a,a").contains("log.dirs"))
    }

    @Test(arguments: [
        "node.id=5\u{A0}", "broker.id=\u{A0}5", "broker.id=-1",
    ])
    func `a node id is never replaced by another`(text: String) {
        #expect(problem(text).contains("node.id"))
    }

    @Test(arguments: [
        "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nhunter2A\nhunter2B=", "ssl.key.password=\nhunter2",
        "ssl.key.password\u{A0}hunter2", "ssl.key.password\u{FF1D}hunter2",
        "num.partitions=3\\\nssl.key.password: hunter2",
        "listeners=PLAINTEXT://:1\\\nssl.key.password=hunter2",
    ])
    func `a malformed line does not print a secret`(text: String) {
        #expect(problem(text).hasPrefix("f:") && !problem(text).contains("hunter2"))
    }

    @Test func `a comment after a value is pointed out`() {
        #expect(problem("log.retention.hours=24 # one day").hasSuffix("a comment needs its own line"))
    }

    @Test func `escaped surrogates must form a pair`() {
        #expect(Properties(parsing: #"a=\ud83d\ude00x"#, source: "f")["a"] == "\u{1F600}x")
        for text in [#"a=\ud83d"#, #"a=\ud83d\u"#, #"a=\ud83d\u0041"#, #"a=\ude00"#] {
            #expect(Properties(parsing: text, source: "f").problems.count == 1)
        }
    }

    @Test(arguments: [
        "zookeeper.DigestAuthenticationProvider.superDigest=super:hunter2", "ssl.key.pasword=hunter2",
        "ssl.key.password:hunter2", "ssl.key.password hunter2=", "=hunter2",
    ])
    func `an invalid override does not print its secret`(assignment: String) {
        var properties = Properties()
        properties.override(assignment)
        let error = #expect(throws: SettingsProblems.self) { try BrokerSettings(properties) }
        #expect(error?.description.contains("hunter2") == false)
    }

    @Test func `a number is read as it was validated`() throws {
        #expect(try load("max.connections=7\u{A0}").connectionsMax == 7)
    }

    @Test func `the migration policy can be in upper case`() {
        #expect(throws: Never.self) { try load("group.consumer.migration.policy=DISABLED") }
    }

    @Test func `properties of an unknown listener are reported as ignored`() throws {
        let name = "listener.name.other.max.connections"
        #expect(try load("listener.name.plaintext.max.connections=5\n\(name)=1").withoutEffect == [name])
    }
}
