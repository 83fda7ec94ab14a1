import Server
import Testing

struct SettingsInputTests {
    private func load(_ text: String) throws -> BrokerSettings {
        try BrokerSettings(Properties(parsing: text, source: "f"))
    }

    @Test(arguments: ["\n", "\r\n", "\r"])
    func `every kind of line end gives the same properties`(end: String) {
        let text = ["# comment", "a=1,\\", "  2", "b=3", ""].joined(separator: end)
        let properties = Properties(parsing: text, source: "f")
        #expect(properties["a"] == "1,2")
        #expect(properties.property("b")?.place == "f:4")
    }

    @Test func `a stray CR does not end a comment`() {
        #expect(Properties(parsing: "# one\rtwo\na=1\n", source: "f").text == "a=1\n")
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

    @Test func `per-listener properties are reported as ignored`() throws {
        let name = "listener.name.plaintext.max.connections"
        #expect(try load("max.connections=5\n\(name)=1").withoutEffect == [name])
    }
}
