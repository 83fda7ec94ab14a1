import Authentication
import Principals
import Testing
import Vocabulary

struct JAASTests {
    static let entry: String = #"""
        a.b.Module REQUIRED /* comment; */ username="admin" // another
            "user_a@b"='x"y' user_c-d = word password="\"\\\n\101;//" ;
        """#
    static let file: String =
        "KafkaServer { a required x=\"1\"; b optional; };\ninternal.KafkaServer { c required; };"

    @Test func `words, quotes, escapes and comments are read as Java reads them`() throws {
        let entry = try JAASEntry(parsing: Self.entry)
        #expect(entry.loginModule == "a.b.Module")
        #expect(entry.options["password"] == "\"\\\nA;//")
        #expect(entry.options(prefixed: "user_") == ["a@b": "x\"y", "c-d": "word"])
    }

    @Test func `user names are bytes`() throws {
        let entry = try JAASEntry(parsing: "m required user_\u{E9}=\"1\" user_e\u{301}=\"2\";")
        #expect(entry.options(prefixed: "user_").count == 2)
    }

    @Test func `a file has named sections`() throws {
        let modules = try JAASEntry.sections(parsing: Self.file).mapValues { $0.map(\.loginModule) }
        #expect(modules == ["KafkaServer": ["a", "b"], "internal.KafkaServer": ["c"]])
        #expect(throws: SecurityConfigurationError.self) {
            try JAASEntry.sections(parsing: Self.file + Self.file)
        }
    }

    @Test(arguments: [
        "", "m", "m hunter2;", #"m required password="hunter2""#, #"m required password="hunter2;"#,
        #"m required password="a"hunter2";"#, "m required password=hunter2!;",
        "m required; hunter2 required;",
        "m required /* hunter2", "m required password=;",
    ])
    func `an error gives the position and never the text`(text: String) {
        let error = #expect(throws: SecurityConfigurationError.self) { try JAASEntry(parsing: text) }
        #expect(error?.description.contains("line 1, column") == true)
        #expect(error?.description.contains("hunter2") == false)
    }
}

struct PrincipalMappingTests {
    static let rules: String = """
        RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L,
        RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U, DEFAULT
        """

    @Test(arguments: [
        ("CN=Duke,OU=ServiceUsers,O=Org", "Duke"), ("CN=Duke,OU=Admin,O=Org", "duke@admin"),
        ("O=Org,cn=duke", "DUKE"),
        ("OU=JavaSoft", "OU=JavaSoft"),
    ])
    func `the first matching rule decides`(subject: String, name: String) throws {
        #expect(try PrincipalMapping(rules: Self.rules).name(forSubject: subject) == name)
    }

    @Test(
        arguments: [
            (#"RULE:^CN=(\w+)\/(\w+)$/$2\/$1/"#, "CN=a/b", "b/a"), ("RULE:^CN=(.+)$/$1$4/", "CN=a", "a$4"),
            ("RULE:^CN=(.+)$/$10/", "CN=a", "a0"), (#"RULE:^CN=(x)?(.+)$/\$$1$2/"#, "CN=é", "$é"),
            ("RULE:CN=a/b/", "CN=ab", nil), ("RULE:^CN=(.*)$/$1/", "CN=", nil),
            ("RULE:(.*)/$1@x/", "CN=a", "CN=a@x@x"),
        ] as [(String, String, String?)])
    func `replacement works as in Kafka`(rule: String, subject: String, name: String?) throws {
        #expect(try PrincipalMapping(rules: rule).name(forSubject: subject) == name)
    }

    @Test(arguments: [
        "", "default", "DEFAULTS", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "RULE:(?=a)a/b/", #"RULE:(a)\1/b/"#,
        "RULE:a*+/b/", "RULE:[a-z&&[^b]]/b/", "RULE:(a)/${name}/",
    ])
    func `rules that cannot be applied are refused`(rules: String) {
        #expect(throws: SecurityConfigurationError.self) { try PrincipalMapping(rules: rules) }
    }
}
