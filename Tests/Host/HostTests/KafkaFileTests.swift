import Foundation
import Server
import Testing

/// Files written for Kafka. The expected values are those of `java.util.Properties.load` and `String.trim`.
struct KafkaFileTests {
    private func read(_ text: String) -> Properties { Properties(parsing: text, source: "f").resolved }

    private func problems(_ text: String) -> [String] {
        do { _ = try BrokerSettings(read(text)) } catch { return error.problems.map(\.description) }
        return []
    }

    @Test(arguments: [
        ("a==1", "=1"), ("a : = 1", "= 1"), ("a\u{C}1", "1"), ("a", ""), ("a=1\\", "1"),
        ("a=1\\\n\nb=2", "1"), ("a=1\\\r\n\t2", "12"),
        ("a=1\\\n#2", "1#2"), ("\\\n#a=2\na=1", "1"), ("# c\\\na=1", "1"), ("# c\ra=1\nb=2", "1"),
        (#"a=\q\\\:"#, #"q\:"#),
        ("a=\\u00\\\n 41", "A"), (#"\u0061=\t1\n"#, "1"), ("a=\"1\" # c", "\"1\" # c"),
        ("a=1\u{85}b=2", "1\u{85}b=2"), ("a=\u{301}", "\u{301}"),
    ])
    func `a value is what Java reads`(text: String, value: String) {
        #expect(read(text)["a"].map { Array($0.utf8) } == Array(value.utf8))
    }

    @Test func `a line is ISO 8859-1 only if it is not UTF-8`() {
        let properties = Properties(
            bytes: Array("a=Z".utf8) + [0xFC] + Array("rich\nb=Zürich\n#".utf8) + [0xE9], source: "f")
        #expect(properties.text == "a=Zürich\nb=Zürich\n")
    }

    @Test func `a directory that an earlier release named after an undecodable byte is still used`() throws {
        let root = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
        let bytes = Array("log.dirs=\(root)/caf".utf8) + [0xE9]
        #expect(Properties(bytes: bytes, source: "f")["log.dirs"] == root + "/café")
        try FileManager.default.createDirectory(
            atPath: root + "/caf\u{FFFD}", withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: root) }
        #expect(Properties(bytes: bytes, source: "f")["log.dirs"] == root + "/caf\u{FFFD}")
    }

    @Test func `the last of two values wins, with a warning`() {
        let properties = read("num.partitions=1\nnum.partitions=3\nnode.id=1\nnode.id=1")
        #expect(properties["num.partitions"] == "3")
        #expect(
            properties.warnings.map(\.description) == [
                "f:2: 'num.partitions' is set twice; this value replaces the one at f:1"
            ])
    }

    @Test(arguments: [
        "inter.broker.protocol.version=3.6", "log.message.format.version=3.0", "logs.dir=/var/log",
        "confluent.license=${vault:a:b}", "port=9092",
        "zookeeper.connection.timeout.ms=1", "zookeeper.ssl.client.enable=true",
        "security.protocol=PLAINTEXT",
        "zookeeper.connect=zk:2181\nprocess.roles=broker,controller",
    ])
    func `a name that only Kafka has is ignored with a warning`(text: String) {
        #expect(problems(text) == [])
        #expect(read(text).ignored.map(\.place) == ["f:1"])
    }

    @Test(arguments: [
        "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "ssl.enabled.mechanisms=SSL",
        "zookeeper.ssl.client.enable=true\nzookeeper.listeners=127.0.0.1:1",
    ])
    func `a name that only seems to secure the broker is refused`(text: String) {
        #expect(problems(text).count == 1 && problems(text)[0].contains("does not secure"))
    }

    @Test(arguments: [
        "", "listeners=PLAINTEXT://:9092,SSL://:9093",
        "listeners=IN://0.0.0.0:1\nadvertised.listeners=IN://h:1\nlistener.security.protocol.map=IN:PLAINTEXT\ninter.broker.listener.name=IN",
    ])
    func `the lines that replace zookeeper.connect make a valid file`(rest: String) throws {
        let lines = problems("zookeeper.connect=zk:2181\nbroker.id=4\n" + rest).filter {
            $0.hasPrefix("    ")
        }
        let settings = try BrokerSettings(read(([rest] + lines).joined(separator: "\n")))
        #expect(settings.nodeID == 4)
        #expect(settings.listeners == (try BrokerSettings(read(rest))).listeners)
        #expect(settings.controllerListeners.map(\.port) == [rest.contains("9093") ? 9094 : 9093])
    }

    private static let single = "zookeeper.connect=zk:2181\noffsets.topic.replication.factor=1\n"

    @Test(arguments: [
        "", "broker.id=0", "broker.id=1\nadvertised.listeners=PLAINTEXT://kafka1:9092",
        "broker.id=0\nadvertised.host.name=10.0.0.2", "broker.id=1\nadvertised.host.name=a3f09c1b7e42",
    ])
    func `a single broker in ZooKeeper mode starts with a warning`(rest: String) {
        #expect(problems(Self.single + rest) == [])
        #expect(read(Self.single + rest).ignored.map(\.name) == ["zookeeper.connect"])
    }

    @Test(arguments: [
        "broker.id=2", "broker.id=-1", "offsets.topic.replication.factor=3", "default.replication.factor=2",
        "min.insync.replicas=2",
        "zookeeper.connect=a:1,b:1", "broker.rack=a",
        "broker.id=0\nadvertised.listeners=PLAINTEXT://kafka-0.kafka:9092",
        "broker.id=1\nlog.dirs=kafka-logs-1",
    ])
    func `a sign of other brokers prevents a start in ZooKeeper mode`(rest: String) {
        #expect(problems(Self.single + rest).first?.contains("may be one of several") == true)
    }

    @Test func `host.name and port count in ZooKeeper mode`() throws {
        let settings = try BrokerSettings(
            read(Self.single + "host.name=127.0.0.1\nport=1\nadvertised.host.name=h"))
        #expect(
            (settings.listeners + settings.advertised).map(\.description) == [
                "PLAINTEXT://127.0.0.1:1", "PLAINTEXT://h:1",
            ])
    }

    @Test func `quotation marks around a value are pointed out`() {
        #expect(problems("num.partitions=\"3\"").first?.hasSuffix("remove the quotation marks") == true)
        #expect(read("broker.rack='a'").warnings.map(\.place) == ["f:1"])
    }

    @Test func `the env provider needs no class, but must be listed`() throws {
        let path = try #require(ProcessInfo.processInfo.environment["PATH"])
        #expect(read("config.providers=env\nbroker.rack=${env:PATH}")["broker.rack"] == path)
        let unlisted = read("broker.rack=${env:PATH}")
        #expect(unlisted["broker.rack"] == "${env:PATH}" && unlisted.warnings.count == 1)
    }

    @Test func `a controller listener on a wildcard address does not advertise it`() throws {
        let text =
            "listeners=PLAINTEXT://h:1,C://0.0.0.0:2\nadvertised.listeners=PLAINTEXT://h:1\ncontroller.listener.names=C"
        #expect(try BrokerSettings(read(text)).controllerAdvertised == Listener("C://:2"))
    }
}
