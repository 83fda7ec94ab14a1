import Server
import Testing

struct ContainerEnvironmentTests {
    private func read(_ variables: [String: String], file: String = "", overrides: [String] = [])
        -> Properties
    {
        // Without log.dir, the result would depend on the volumes of this machine.
        ContainerEnvironment(
            variables, base: Properties(parsing: "log.dir=d\n" + file, source: "f"), overrides: overrides
        ).properties.resolved
    }

    @Test(arguments: [("0", false), ("1", true)])
    func `a single voter at this node's address must have its id`(id: String, isValid: Bool) {
        let properties = read([
            "KAFKA_NODE_ID": "1", "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT, PLAINTEXT: PLAINTEXT",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": "\(id)@localhost:9093",
        ])
        #expect(((try? BrokerSettings(properties)) != nil) == isValid)
    }

    @Test(arguments: [
        ("combined", "PLAINTEXT://:9092,CONTROLLER://:9093"), ("broker", "PLAINTEXT://:9092"),
        ("controller", "CONTROLLER://:9093"),
    ])
    func `a role of Debezium's image selects the listeners`(role: String, listeners: String) throws {
        let properties = read([
            "NODE_ID": "2", "NODE_ROLE": role, "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "other:9093",
        ])
        #expect(
            properties["listeners"] == listeners && properties["controller.quorum.bootstrap.servers"] != nil)
        #expect(try BrokerSettings(properties).nodeID == 2)
    }

    @Test(arguments: [("1", true), ("2", false)])
    func `only a single broker starts in Debezium's ZooKeeper mode`(id: String, starts: Bool) {
        let properties = read(["BROKER_ID": id, "ZOOKEEPER_CONNECT": "zookeeper:2181"])
        #expect(((try? BrokerSettings(properties)) != nil) == starts)
    }

    @Test func `variables without a prefix do not change a complete configuration`() {
        let file = "node.id=1\nprocess.roles=broker,controller"
        #expect(
            read(["NODE_ID": "a", "PORT": "80"], file: file).properties == read([:], file: file).properties)
    }

    @Test func `a security variable replaces the file's value, and reaches every listener`() {
        let variables = [
            "KAFKA_CFG_LISTENERS": "CLIENT://:1,INTERNAL://:2",
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_SSL,INTERNAL:SSL",
            "KAFKA_CFG_LISTENER_NAME_INTERNAL_SSL_TRUSTSTORE_LOCATION": "internal.pem",
            "KAFKA_TLS_CLIENT_AUTH": "required", "KAFKA_CLIENT_PASSWORDS": "new",
        ]
        let login = "listener.name.client.plain.sasl.jaas.config"
        let properties = read(variables, file: "ssl.client.auth=none\n\(login)=old")
        #expect(properties["ssl.client.auth"] == "required" && properties[login]?.contains("new") == true)
        #expect(properties["ssl.truststore.location"]?.hasSuffix("kafka.truststore.jks") == true)
        let conflict = read(variables.merging(["KAFKA_CFG_SSL_CLIENT_AUTH": "none"]) { $1 })
        #expect(conflict.problems.map(\.place) == ["KAFKA_TLS_CLIENT_AUTH"])
    }

    @Test(arguments: [
        ("KAFKA_BROKER_RACK", "broker.rack"), ("KAFKA_CFG_BROKER_RACK", "broker.rack"),
        ("KAFKA_ZOOKEEPER_TICKTIME", "zookeeper.tickTime"),
        ("KAFKA_LISTENER_NAME_A__B_SSL_KEY_PASSWORD", "listener.name.a_b.ssl.key.password"),
        (
            "KAFKA_LISTENER_NAME_A___B_SCRAM___SHA___256_SASL_JAAS_CONFIG",
            "listener.name.a-b.scram-sha-256.sasl.jaas.config"
        ),
        (
            "KAFKA_CFG_LISTENER_NAME_SASL_SSL_SCRAM_SHA_512_SASL_JAAS_CONFIG",
            "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config"
        ),
        ("CLUSTER_ID", "cluster.id"), ("KAFKA_KRAFT_CLUSTER_ID", "cluster.id"),
    ])
    func `a variable sets its property`(variable: String, property: String) {
        #expect(read([variable: "x", "HOME": "/"]).text == "log.dir=d\n\(property)=x\n")
    }

    @Test func `an override wins over a variable, and that over the file`() {
        let properties = read(
            [
                "KAFKA_NODE_ID": "2", "KAFKA_CFG_NODE_ID": "9", "KAFKA_BROKER_RACK": "b",
                "KAFKA_NUM_PARTITIONS": "", "KAFKA_HTTP_LISTENER": "",
            ],
            file: "node.id=1\nbroker.rack=a\nnum.partitions=3", overrides: ["broker.rack=c"])
        #expect(properties.text == "log.dir=d\nnode.id=2\nbroker.rack=c\nnum.partitions=3\nhttp.listener=\n")
        #expect(properties.warnings.map(\.place) == ["KAFKA_NODE_ID"])
    }

    @Test func `a value has the escapes of a properties file, and keeps its line breaks`() {
        #expect(read(["KAFKA_SSL_KEYSTORE_KEY": "a\\nb \\\n  c\nd\n"])["ssl.keystore.key"] == "a\nb c\nd")
    }

    @Test func `listeners default to the advertised ports on all interfaces`() {
        #expect(read(["KAFKA_ADVERTISED_LISTENERS": "A://h:1, B://[::1]:2"])["listeners"] == "A://:1,B://:2")
    }

    @Test(arguments: [
        "KAFKA_HEAP_OPTS", "KAFKA_OPTS", "KAFKA_JMX_PORT", "KAFKA_LOG4J_LOGGERS", "KAFKA_VERSION",
        "KAFKA_PORT", "KAFKA_SERVICE_HOST",
        "KAFKA_SERVICE_PORT_TLS", "KAFKA_SASL_SERVICE_PORT", "KAFKA_TLS_PORT", "KAFKA_0_PORT_9092_TCP_ADDR",
    ])
    func `a variable that is not a property is passed over quietly`(variable: String) {
        let properties = read([variable: "tcp://192.0.2.1:9092"])
        #expect(properties.text == "log.dir=d\n" && properties.problems == [])
        #expect(properties.ignored.map(\.deservesWarning) == [false])
    }

    @Test func `an unknown variable gets a warning`() {
        let properties = read(["KAFKA_NUM_PARTITON": "3"])
        #expect(properties.problems == [])
        #expect(
            properties.ignored.map(\.reason) == [
                "unknown property 'num.partiton'; did you mean 'num.partitions'?"
            ])
    }

    @Test(arguments: [
        "KAFKA_AUTORIZER_CLASS_NAME", "KAFKA_LISTENER", "KAFKA_SSL_CLIENTAUTH_MODE", "KAFKA_ACL_ENABLE",
        "KAFKA_SECURITY_PROTOCOL",
        "KAFKA_SSL_KEYSTORE_FILENAME", "KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS_FILE", "KAFKA_TLS_TYPE",
        "KAFKA_TLS_SSL_CLIENT_AUTH",
        "KAFKA_AUTHORIZER_CLASS_NAME", "KAFKA_NODE_ID_COMMAND", "KAFKA_ZOOKEEPER_CONNECT",
    ])
    func `a variable that must not be ignored prevents the start`(variable: String) {
        let error = #expect(throws: SettingsProblems.self) {
            try BrokerSettings(read([variable: "SASL_SSL"]))
        }
        #expect(error?.problems.first?.place == variable)
    }

    @Test func `a container without any configuration advertises localhost`() {
        #expect(
            ContainerEnvironment(["CLUSTER_ID": "a"]).properties["advertised.listeners"]
                == "PLAINTEXT://localhost:9092")
        #expect(ContainerEnvironment(["KAFKA_NODE_ID": "2"]).properties["advertised.listeners"] == nil)
    }

    @Test(arguments: [
        ([:], false), (["KAFKA_ADVERTISED_PORT": "1"], true),
        (["KAFKA_ADVERTISED_PORT": "1", "BROKER_ID_COMMAND": "x"], false),
    ])
    func `a ZooKeeper-era service that can be scaled is refused`(extra: [String: String], starts: Bool) {
        let variables = ["KAFKA_ZOOKEEPER_CONNECT": "zk:2181", "KAFKA_ADVERTISED_HOST_NAME": "192.0.2.1"]
        #expect(read(variables.merging(extra) { $1 }).problems.isEmpty == starts)
    }

    @Test func `two cluster ids are refused`() {
        #expect(
            read(["CLUSTER_ID": "a", "KAFKA_KRAFT_CLUSTER_ID": "b"]).problems.map(\.place) == [
                "KAFKA_KRAFT_CLUSTER_ID"
            ])
    }

    @Test func `Bitnami's logins go to their listeners, and have no default password`() throws {
        var variables = [
            "KAFKA_CFG_LISTENERS": "CLIENT://h:1,INTERNAL://h:2,CONTROLLER://h:3",
            "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP":
                "CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "INTERNAL",
            "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "SCRAM-SHA-256",
            "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN", "KAFKA_CLIENT_USERS": "alice",
            "KAFKA_CLIENT_PASSWORDS": "a",
            "KAFKA_INTER_BROKER_USER": "broker", "KAFKA_INTER_BROKER_PASSWORD": "b",
            "KAFKA_CONTROLLER_PASSWORD": "c",
        ]
        func options(_ prefix: String) -> Substring? {
            read(variables)["listener.name.\(prefix).sasl.jaas.config"]?.drop { $0 != "\"" }
        }
        _ = try BrokerSettings(read(variables))
        #expect(options("client.plain") == #""user_alice"="a";"#)
        #expect(options("internal.scram-sha-256") == #""username"="broker" "password"="b";"#)
        #expect(
            options("controller.plain")
                == #""username"="controller_user" "password"="c" "user_controller_user"="c";"#)
        variables["KAFKA_INTER_BROKER_PASSWORD"] = nil
        #expect(read(variables).problems.map(\.place) == ["KAFKA_INTER_BROKER_USER"])
    }
}
