// swift-tools-version: 6.2
import PackageDescription

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#else
    import Darwin
#endif

// Each row of the two tables is a directory of `Sources` or `Tests`, and `uses` lists exactly what it imports.
// `MODULES=Records,CommitLog swift test` builds and tests only those modules and their dependencies.

enum Kind { case library, c, cxx(links: String), system(pkgConfig: String?, apt: String), program }

/// The optimizer takes three quarters of a module's compile time in a release build. See docs/internals/contributing.md.
enum Optimization {
    /// For code that runs per record, batch or request.
    case speed
    /// For the control plane, and for code whose time goes into fsyncs and round trips.
    case size
    /// For code that runs once per command.
    case off

    var flags: [String] {
        switch self {
        case .speed: []
        case .size: ["-Osize"]
        case .off: ["-Onone", "-assert-config", "Release", "-no-emit-module-separately-wmo"]
        }
    }
}

/// The library's products. Only an application that uses one of the last two compiles its dependency.
let libraries = ["Needletail", "NeedletailLifecycle", "NeedletailMetrics"]

struct Module {
    let path: String
    let name: String
    let kind: Kind
    let optimization: Optimization
    /// Files and directories that are not compiled.
    let data: [String]
    let uses: [String]

    init(_ path: String, kind: Kind = .library, optimize: Optimization = .speed, data: String = "", uses: String = "") {
        (self.path, self.kind, optimization) = (path, kind, optimize)
        name = String(path.split(separator: "/").last!)
        self.data = data.split(separator: " ").map(String.init)
        self.uses = uses.split(separator: " ").map(String.init)
    }

    var isProgram: Bool { if case .program = kind { true } else { false } }
    var isSwiftLibrary: Bool { if case .library = kind { true } else { false } }

    /// SwiftPM needs target names that are unique among all packages of an application, so ours have a prefix.
    /// The sources import the short name, through `-module-alias` or a module map.
    var targetName: String { isProgram || name.hasPrefix("Needletail") ? name : "Needletail" + name }
}

let modules: [Module] = [
    Module("Base/CChecksums", kind: .c),
    Module("Base/CCommit", kind: .c),
    Module("Base/CCrypto", kind: .system(pkgConfig: "libcrypto", apt: "libssl-dev")),
    Module("Base/CEvent", kind: .system(pkgConfig: "libevent_extra", apt: "libevent-dev")),
    Module("Base/CExpat", kind: .system(pkgConfig: "expat", apt: "libexpat1-dev")),
    Module("Base/CJansson", kind: .system(pkgConfig: "jansson", apt: "libjansson-dev")),
    Module("Base/CLinux", kind: .c, uses: "CSystemCalls"),
    Module("Base/CRegex", kind: .cxx(links: "re2")),
    Module("Base/CSystemCalls", kind: .c),
    Module("Base/CVersion", kind: .c, uses: "CCommit"),
    Module("Base/Configuration", optimize: .size, uses: "Vocabulary"),
    Module("Base/Cryptography", optimize: .size, uses: "CCrypto Vocabulary"),
    Module("Base/JSONValues", uses: "CJansson Vocabulary"),
    Module("Base/Ports"),
    Module("Base/SystemCalls", uses: "CSystemCalls"),
    Module("Base/TreeUpdates", uses: "HashTreeCollections"),
    Module("Base/Vocabulary"),

    Module("Protocol/Authentication", optimize: .size, uses: "Cryptography Vocabulary"),
    Module("Protocol/CLZ4", kind: .system(pkgConfig: "liblz4", apt: "liblz4-dev")),
    Module("Protocol/CSnappy", kind: .system(pkgConfig: "snappy", apt: "libsnappy-dev")),
    Module("Protocol/CZlib", kind: .system(pkgConfig: "zlib", apt: "zlib1g-dev")),
    Module("Protocol/CZstd", kind: .system(pkgConfig: "libzstd", apt: "libzstd-dev")),
    Module("Protocol/MessageTestSupport", optimize: .off, uses: "Messages Wire"),
    Module("Protocol/Messages", data: "Schemas", uses: "Vocabulary Wire"),
    Module("Protocol/Records", uses: "CChecksums CLZ4 CSnappy CZlib CZstd Vocabulary"),
    Module("Protocol/Wire", uses: "Vocabulary"),
    Module("Protocol/ZooKeeper", uses: "Vocabulary Wire"),

    Module("Storage/CommitLog", uses: "Journal Ports Records Vocabulary"),
    Module("Storage/Journal", uses: "Ports Records Vocabulary"),
    Module("Storage/SimulatedDisk", uses: "Ports Vocabulary"),

    Module("Cluster/Consensus", uses: "Vocabulary"),
    Module("Cluster/Controller", optimize: .size, uses: "Configuration CoreProperties HashTreeCollections Metadata Vocabulary"),
    Module("Cluster/Coordination", uses: "HashTreeCollections SystemCalls Vocabulary"),
    Module("Cluster/CoreProperties", optimize: .off, uses: "Configuration Vocabulary"),
    Module("Cluster/Metadata", optimize: .size, uses: "Configuration CoreProperties HashTreeCollections SystemCalls TreeUpdates Vocabulary"),
    Module("Cluster/MetadataLog", optimize: .size, uses: "BrokerRuntime CommitLog Configuration Consensus Controller Coordination CoreProperties Metadata Partitions Ports Records Vocabulary"),
    Module("Cluster/Peers", optimize: .size, uses: "Authentication BrokerRuntime Consensus Coordination Metadata MetadataLog Vocabulary"),
    Module("Cluster/Quorum", optimize: .size, uses: "BrokerRuntime CommitLog Configuration Consensus Controller Coordination CoreProperties Cryptography HashTreeCollections Metadata MetadataLog Partitions Peers Ports Vocabulary"),

    Module("Broker/AdminAPIs", optimize: .off, uses: "BrokerCore BrokerRuntime Configuration Consensus CoreProperties HashTreeCollections LogMaintenance Messages Metadata Partitions Peers Ports Quorum Replicas Requests Vocabulary"),
    Module("Broker/BrokerCore", uses: "BrokerRuntime CommitLog Configuration LogMaintenance Metadata Partitions Ports Quorum Replicas Replication Requests Vocabulary"),
    Module("Broker/BrokerRuntime", uses: "Authentication CommitLog Configuration CoreProperties Cryptography HashTreeCollections Messages Metadata Partitions Ports Principals Vocabulary Wire"),
    Module("Broker/ClusterAPIs", uses: "BrokerCore BrokerRuntime Configuration HashTreeCollections Journal Messages Metadata Partitions Ports Requests Vocabulary"),
    Module("Broker/CoordinatorRuntime", uses: "BrokerRuntime CommitLog Coordinators Messages Metadata Partitions Records Replication Requests Vocabulary Wire"),
    Module("Broker/Coordinators", uses: "CRegex HeapModule Messages Metadata Vocabulary Wire"),
    Module("Broker/LogMaintenance", optimize: .size, uses: "BrokerRuntime CommitLog Configuration CoreProperties HashTreeCollections Metadata Partitions Ports Records Replicas Vocabulary"),
    Module("Broker/Partitions", uses: "CommitLog HashTreeCollections Journal Metadata Ports Records Vocabulary"),
    Module("Broker/Principals", optimize: .size, uses: "Authentication CRegex Cryptography JSONValues Vocabulary"),
    Module("Broker/ProduceFetch", uses: "BrokerCore BrokerRuntime Client CommitLog Configuration Coordinators CoreProperties HashTreeCollections Journal Messages Metadata Partitions Ports Records RemoteLog RemoteReads Replication Requests Vocabulary Wire"),
    Module("Broker/Replicas", optimize: .size, uses: "BrokerRuntime CommitLog Configuration Controller CoreProperties HashTreeCollections Journal Metadata Partitions Ports Records Vocabulary"),
    Module("Broker/Replication", uses: "BrokerRuntime Client CommitLog Configuration CoreProperties HashTreeCollections Journal Messages Metadata Partitions Ports Records Requests Vocabulary Wire"),
    Module("Broker/Requests", uses: "Authentication BrokerRuntime Client Configuration CoreProperties Cryptography HashTreeCollections Messages Metadata Partitions Ports Vocabulary Wire"),

    Module("Features/Balancing/BalancePlanner", uses: "Metadata Vocabulary"),
    Module("Features/Balancing/Balancing", optimize: .size, uses: "BalancePlanner Configuration CoreProperties HashTreeCollections Messages Metadata Vocabulary"),
    Module("Features/Balancing/BalancingAPIs", optimize: .size, uses: "BalancePlanner Balancing BrokerCore BrokerRuntime CommitLog Configuration CoreProperties HashTreeCollections Messages Metadata Partitions Replicas Requests Vocabulary"),
    Module("Features/Balancing/BalancingAdmin", optimize: .off, uses: "Admin BalancePlanner Balancing Client Messages Metadata Vocabulary"),
    Module("Features/Groups/GroupAPIs", uses: "BrokerCore BrokerRuntime Client CommitLog Configuration CoordinatorRuntime Coordinators Groups HashTreeCollections Messages Metadata Partitions Replication Requests Vocabulary Wire"),
    Module("Features/Groups/Groups", uses: "Configuration Coordinators CoreProperties HashTreeCollections HeapModule Messages Metadata Vocabulary Wire"),
    Module("Features/Health/HealthChecks", optimize: .size, uses: "BrokerRuntime CommitLog Configuration Consensus Controller CoreProperties HashTreeCollections Metadata MetadataLog Partitions Peers Ports Quorum Replicas Vocabulary"),
    Module("Features/Health/LinkMonitoring", optimize: .size, uses: "BrokerCore BrokerRuntime HashTreeCollections HealthChecks Messages Metadata Partitions Replicas Replication Requests Vocabulary"),
    Module("Features/Queues/ShareAPIs", uses: "BrokerCore BrokerRuntime Client CommitLog Configuration CoordinatorRuntime Coordinators CoreProperties GroupAPIs Groups HashTreeCollections LogMaintenance Messages Metadata Partitions Records RemoteLog RemoteReads Replicas Replication Requests Shares Vocabulary Wire"),
    Module("Features/Queues/Shares", uses: "Configuration Coordinators CoreProperties HashTreeCollections HeapModule Messages Metadata Vocabulary Wire"),
    Module("Features/Schemas/AvroSchemas", uses: "JSONValues SchemaModel Vocabulary"),
    Module("Features/Schemas/CBacktracking", kind: .cxx(links: "pcre2-32")),
    Module("Features/Schemas/CProtobuf", kind: .cxx(links: "protobuf")),
    Module("Features/Schemas/JSONSchemas", uses: "CBacktracking CRegex JSONValues SchemaModel Vocabulary"),
    Module("Features/Schemas/ProtobufSchemas", optimize: .size, uses: "CProtobuf SchemaModel Vocabulary"),
    Module("Features/Schemas/SchemaAPIs", uses: "BrokerCore BrokerRuntime Client CommitLog Configuration CoreProperties Cryptography HashTreeCollections Messages Metadata Partitions ProduceFetch Records Replicas Replication Requests SchemaConfiguration SchemaModel SchemaRegistry Schemas Vocabulary"),
    Module("Features/Schemas/SchemaConfiguration", optimize: .size, uses: "Configuration CoreProperties HashTreeCollections Metadata Vocabulary"),
    Module("Features/Schemas/SchemaModel"),
    Module("Features/Schemas/SchemaRegistry", optimize: .size, uses: "Cryptography HashTreeCollections JSONValues Messages SchemaModel Schemas TreeUpdates Vocabulary"),
    Module("Features/Schemas/Schemas", uses: "AvroSchemas JSONSchemas ProtobufSchemas SchemaModel"),
    Module("Features/Security/SecurityAPIs", optimize: .off, uses: "Authentication BrokerCore BrokerRuntime Configuration Cryptography Messages Metadata Replicas Requests SecurityConfiguration Vocabulary"),
    Module("Features/Security/SecurityConfiguration", optimize: .off, uses: "Configuration TLS"),
    Module("Features/Telemetry/ClientAPIs", optimize: .off, uses: "BrokerCore BrokerRuntime Configuration Messages Metadata Partitions Records Replicas Requests Telemetry Vocabulary"),
    Module("Features/Telemetry/Telemetry", optimize: .size, uses: "Configuration Coordinators HashTreeCollections HeapModule JSONValues Messages Metadata ProtobufSchemas Records Vocabulary"),
    Module("Features/Tiering/BackupAdmin", optimize: .off, uses: "Admin Client Configuration Coordinators CoreProperties Messages Metadata Records SchemaClient SchemaRegistry Vocabulary Wire"),
    Module("Features/Tiering/RemoteLog", optimize: .size, uses: "CommitLog Configuration CoreProperties HashTreeCollections Metadata Ports Records StoreConfiguration Vocabulary"),
    Module("Features/Tiering/RemoteReads", optimize: .size, uses: "BrokerRuntime CommitLog Configuration Metadata Partitions Ports Records RemoteLog Requests Vocabulary"),
    Module("Features/Tiering/RemoteTransfers", optimize: .size, uses: "BrokerRuntime CommitLog Configuration CoreProperties HashTreeCollections LogMaintenance Metadata Partitions Ports Records RemoteLog RemoteReads Replicas Replication Requests Vocabulary"),
    Module("Features/Tiering/Tiering", optimize: .size, uses: "BrokerCore BrokerRuntime CommitLog Configuration Coordination CoreProperties Cryptography GroupAPIs HashTreeCollections Messages Metadata Partitions Ports RemoteLog RemoteReads RemoteTransfers Replicas Replication Requests TransactionAPIs Vocabulary ZnodeArchive Znodes"),
    Module("Features/Transactions/TransactionAPIs", uses: "BrokerCore BrokerRuntime CommitLog Configuration CoordinatorRuntime Coordinators HashTreeCollections Messages Metadata Partitions Records Replicas Replication Requests Transactions Vocabulary Wire"),
    Module("Features/Transactions/Transactions", uses: "Configuration Coordinators HashTreeCollections Messages Metadata Vocabulary Wire"),
    Module("Features/Znodes/ZnodeArchive", optimize: .size, uses: "CSnappy CZlib Coordination Vocabulary"),
    Module("Features/Znodes/Znodes", uses: "Authentication BrokerCore BrokerRuntime CCrypto Configuration Consensus Coordination Cryptography HashTreeCollections Metadata MetadataLog Partitions Peers Quorum Vocabulary Wire ZooKeeper"),

    Module("Host/CSSL", kind: .system(pkgConfig: "libssl", apt: "libssl-dev")),
    Module("Host/ConfigSources", optimize: .off, uses: "Authentication Configuration HTTPClients JSONValues Metadata Platform Principals SecurityConfiguration SystemCalls TLS Vocabulary"),
    Module("Host/HTTPClients", optimize: .size, uses: "CEvent Platform TLS Vocabulary"),
    Module("Host/HTTPServing", uses: "CEvent Host Platform TLS Vocabulary"),
    Module("Host/Host", uses: "Assembly BrokerCore BrokerRuntime CLinux CommitLog Logging Metadata Partitions Platform Ports SystemCalls TLS Vocabulary"),
    Module("Host/ObjectStores", optimize: .size, uses: "CExpat CLinux Configuration Cryptography HTTPClients JSONValues Platform Ports StoreConfiguration SystemCalls TLS Vocabulary"),
    Module("Host/Platform", optimize: .size, uses: "Logging SystemCalls Vocabulary"),
    Module("Host/StoreConfiguration", optimize: .off, uses: "Configuration"),
    Module("Host/TLS", optimize: .size, uses: "CSSL Configuration SystemCalls Vocabulary"),

    Module("Server/Assembly", optimize: .size, uses: "AdminAPIs BalancingAPIs BrokerCore BrokerRuntime ClientAPIs ClusterAPIs CommitLog Configuration GroupAPIs HealthChecks Journal LinkMonitoring Metadata MetadataLog Partitions Ports ProduceFetch Quorum Replicas Requests SchemaAPIs SecurityAPIs ShareAPIs Tiering TransactionAPIs Vocabulary Znodes"),
    Module("Server/CAssets", kind: .c, data: "console report openapi.json"),
    Module("Server/CSearch", kind: .c),
    Module("Server/NodeSetup", optimize: .off, uses: "Assembly Authentication BrokerRuntime CLinux ClientRuntime Configuration Cryptography HTTPClients HTTPServing HashTreeCollections Host JSONValues Logging Metadata MetadataLog Partitions Platform SecurityConfiguration Server SetupRules SystemCalls TLS Vocabulary"),
    Module("Server/Server", optimize: .off, uses: "Assembly Authentication BrokerCore BrokerRuntime CLinux CommitLog ConfigSources Configuration CoreProperties Cryptography HTTPClients HTTPServing Host JSONValues Journal Logging Messages Metadata MetadataLog ObjectStores Partitions Platform Ports Principals Replicas SchemaConfiguration SecurityConfiguration StoreConfiguration SystemCalls TLS Telemetry Vocabulary Znodes"),
    Module("Server/SetupRules", optimize: .off, uses: "HashTreeCollections Metadata Vocabulary"),
    Module("Server/WebConsole", optimize: .size, uses: "Admin Authentication BalancePlanner Balancing BalancingAdmin BrokerCore BrokerRuntime CAssets CSearch CVersion Client ClientRuntime Configuration Coordination CoreProperties Cryptography HTTPClients HTTPServing HashTreeCollections Host JSONValues Messages Metadata Partitions Platform Records SchemaAPIs SchemaClient SchemaRegistry Schemas SecurityAdmin Server Shares Telemetry Vocabulary Wire Znodes"),

    Module("Clients/Admin", optimize: .size, uses: "Client Messages Records Vocabulary Wire"),
    Module("Clients/CCSV", kind: .system(pkgConfig: nil, apt: "libcsv-dev")),
    Module("Clients/Client", optimize: .size, uses: "Authentication Cryptography Messages Records Vocabulary Wire ZooKeeper"),
    Module("Clients/ClientRuntime", uses: "Admin CCSV CJansson CLinux Client ClientSessions ClientSockets JSONValues Messages Platform Records SystemCalls TLS Vocabulary"),
    Module("Clients/ClientSessions", optimize: .size, uses: "Admin Client Messages Records Vocabulary Wire ZooKeeper"),
    Module("Clients/ClientSockets", uses: "Admin Client Platform SystemCalls TLS Vocabulary"),
    Module("Clients/Needletail", uses: "Admin Authentication Client ClientSessions ClientSockets Logging Messages Platform Records TLS Vocabulary Wire ZooKeeper"),
    Module("Clients/NeedletailLifecycle", uses: "Needletail ServiceLifecycle"),
    Module("Clients/NeedletailMetrics", uses: "CoreMetrics Needletail"),
    Module("Clients/PlacementAdmin", optimize: .size, uses: "Admin Client Messages Metadata Vocabulary Wire"),
    Module("Clients/SchemaClient", optimize: .size, uses: "Admin Client ClientRuntime JSONValues Messages Records SchemaModel SchemaRegistry Schemas Vocabulary"),
    Module("Clients/SecurityAdmin", optimize: .off, uses: "Admin Authentication Client Cryptography Messages Metadata Vocabulary"),

    Module("Tools/BenchLoad", uses: "Client ClientRuntime ClientSessions Messages Records TLS Vocabulary Wire ZooKeeper"),
    Module("Tools/BenchTool", optimize: .off, uses: "Admin ArgumentParser Authentication BenchLoad CAssets CLinux CVersion Client ClientRuntime ClientSessions ClientSockets CommandSupport ConfigSources Cryptography JSONValues Messages Platform SystemCalls Vocabulary ZooKeeper"),
    Module("Tools/COldGlibc", kind: .c),
    Module("Tools/CSingleThread", kind: .c),
    Module("Tools/CYAML", kind: .system(pkgConfig: "yaml-0.1", apt: "libyaml-dev")),
    Module("Tools/CommandSupport", optimize: .size, uses: "Admin ArgumentParser Authentication CYAML Client ClientRuntime ClientSessions ClientSockets ConfigSources Configuration CoreProperties JSONValues Messages Metadata Records SecurityAdmin SystemCalls TLS Vocabulary Wire ZooKeeper"),
    Module("Tools/MirrorCopy", uses: "Admin Client Messages Records Vocabulary Wire"),
    Module("Tools/MirrorTool", optimize: .off, uses: "Admin ArgumentParser Assembly BrokerRuntime Client ClientRuntime CommandSupport ConfigSources Configuration Coordinators CoreProperties HTTPServing Host JSONValues Messages Metadata MirrorCopy Platform Records SchemaClient SchemaRegistry Schemas SecurityAdmin Server Shares TLS Vocabulary Wire"),
    Module("Tools/QueueTool", optimize: .size, uses: "Admin ArgumentParser CLinux Client ClientRuntime ClientSessions CommandSupport Configuration CoreProperties JSONValues Messages Metadata Records Shares Vocabulary"),
    Module("Tools/SchemaGenerator", optimize: .off),
    Module("Tools/SchemaTool", optimize: .off, uses: "ArgumentParser Client ClientRuntime CommandSupport JSONValues Records SchemaClient SchemaModel Schemas Vocabulary"),
    Module("Tools/TestSeeds", optimize: .off),
    Module("Tools/needletail", kind: .program, optimize: .off, uses: "Admin ArgumentParser Assembly Authentication BackupAdmin BalancePlanner Balancing BalancingAdmin BenchTool BrokerRuntime CLinux COldGlibc CVersion Client ClientRuntime ClientSessions CommandSupport CommitLog ConfigSources Configuration Coordination Cryptography HTTPClients Host JSONValues Logging Messages Metadata MetadataLog MirrorTool NodeSetup ObjectStores PlacementAdmin Platform Ports Principals QueueTool Records RemoteLog SchemaTool SecurityAdmin Server SystemCalls TLS Telemetry Vocabulary WebConsole Wire ZnodeArchive ZooKeeper"),
    Module("Tools/schemagen", kind: .program, optimize: .off, uses: "SchemaGenerator"),
    Module("Tools/simulate", kind: .program, optimize: .off, uses: "ArgumentParser CSingleThread Simulation SystemCalls Vocabulary"),

    Module("Simulation", optimize: .size, uses: "Admin Assembly Authentication BackupAdmin BalancePlanner Balancing BalancingAdmin BrokerCore BrokerRuntime Client ClientSessions CommandSupport CommitLog Configuration Controller Coordinators CoreProperties Cryptography HashTreeCollections JSONValues Journal Messages Metadata MetadataLog MirrorCopy MirrorTool Partitions PlacementAdmin Ports Quorum Records RemoteLog RemoteReads Replicas Requests SetupRules ShareAPIs SimulatedDisk Tiering Vocabulary Wire ZooKeeper"),
]

let tests: [Module] = [
    Module("Base/JSONValuesTests", uses: "JSONValues Vocabulary"),
    Module("Base/VocabularyTests", uses: "Vocabulary"),
    Module("Protocol/AuthenticationTests", uses: "Authentication Cryptography JSONValues Principals Vocabulary"),
    Module("Protocol/GoldenTests", data: "Golden", uses: "MessageTestSupport Messages Records Vocabulary Wire"),
    Module("Protocol/RecordsTests", uses: "CChecksums Records Vocabulary"),
    Module("Protocol/WireTests", uses: "MessageTestSupport Messages Vocabulary Wire"),
    Module("Protocol/ZooKeeperTests", data: "Golden", uses: "Vocabulary Wire ZooKeeper"),
    Module("Storage/CommitLogTests", uses: "CommitLog Journal Ports Records SimulatedDisk TestSeeds Vocabulary"),
    Module("Storage/JournalTests", uses: "Journal Ports SimulatedDisk Vocabulary"),
    Module("Cluster/ConsensusTests", data: "Transcripts", uses: "Consensus TestSeeds Vocabulary"),
    Module("Cluster/CoordinationTests", data: "Golden", uses: "Coordination HashTreeCollections TestSeeds Vocabulary"),
    Module("Cluster/MetadataTests", uses: "Assembly Configuration Controller CoreProperties HashTreeCollections Metadata TestSeeds Vocabulary"),
    Module("Broker/BrokerTests", uses: "AdminAPIs Assembly Authentication BrokerCore BrokerRuntime Client ClusterAPIs CommitLog Configuration Consensus Controller Coordination CoordinatorRuntime Coordinators Cryptography GroupAPIs HashTreeCollections HealthChecks LinkMonitoring LogMaintenance MessageTestSupport Messages Metadata MetadataLog Partitions Peers Ports Principals ProduceFetch Quorum Records RemoteLog Replicas Replication Requests ShareAPIs Shares SimulatedDisk TestSeeds Tiering TransactionAPIs Vocabulary Wire ZnodeArchive Znodes ZooKeeper"),
    Module("Broker/PartitionsTests", uses: "Metadata Partitions Vocabulary"),
    Module("Features/Balancing/BalancingTests", uses: "BalancePlanner Balancing Controller HashTreeCollections Messages Metadata TestSeeds Vocabulary"),
    Module("Features/Groups/GroupsTests", uses: "Coordinators Groups Messages Metadata TestSeeds Vocabulary Wire"),
    Module("Features/Queues/SharesTests", uses: "Configuration Coordinators Messages Metadata Shares TestSeeds Vocabulary"),
    Module("Features/Schemas/AvroSchemasTests", uses: "AvroSchemas SchemaModel Vocabulary"),
    Module("Features/Schemas/JSONSchemasTests", uses: "JSONSchemas SchemaModel Vocabulary"),
    Module("Features/Schemas/ProtobufSchemasTests", uses: "ProtobufSchemas SchemaModel Vocabulary"),
    Module("Features/Schemas/SchemaRegistryTests", uses: "JSONValues Messages SchemaRegistry Schemas TestSeeds Vocabulary"),
    Module("Features/Telemetry/TelemetryTests", uses: "Messages ProtobufSchemas Telemetry Vocabulary"),
    Module("Features/Transactions/TransactionsTests", uses: "Coordinators HashTreeCollections Messages Metadata Transactions Vocabulary Wire"),
    Module("Server/SetupRulesTests", uses: "SetupRules Vocabulary"),
    Module("Host/HostTests", uses: "Assembly Authentication BrokerCore BrokerRuntime CLinux CommitLog Configuration Cryptography HTTPServing Host Logging Messages Metadata MetadataLog Partitions Platform Ports Principals Quorum Requests SecurityConfiguration Server SimulatedDisk TLS TestSeeds Vocabulary Znodes"),
    Module("Host/ObjectStoresTests", uses: "Cryptography HTTPClients ObjectStores Platform Ports TLS Vocabulary"),
    Module("Host/PlatformTests", uses: "Platform Vocabulary"),
    Module("Host/TLSTests", uses: "TLS Vocabulary"),
    Module("Clients/ClientTests", uses: "Admin Authentication BenchLoad Client ClientSessions Cryptography Messages MirrorCopy Records TestSeeds Vocabulary Wire ZooKeeper"),
    Module("Tools/SchemaGeneratorTests", uses: "SchemaGenerator"),
    Module("Simulation/SimulationTests", uses: "Admin BackupAdmin BrokerRuntime Client Messages Metadata Partitions PlacementAdmin Ports Records SimulatedDisk Simulation TestSeeds Vocabulary Wire ZooKeeper"),
]

let modulesByName = Dictionary(uniqueKeysWithValues: modules.map { ($0.name, $0) })

let products: [String: (package: String, dependency: Package.Dependency)] = {
    let collections = Package.Dependency.package(url: "https://github.com/apple/swift-collections", from: "1.6.0")
    return [
        "HashTreeCollections": ("swift-collections", collections), "HeapModule": ("swift-collections", collections),
        "Logging": ("swift-log", .package(url: "https://github.com/apple/swift-log", from: "1.16.2")),
        "CoreMetrics": ("swift-metrics", .package(url: "https://github.com/apple/swift-metrics", from: "2.4.0")),
        "ServiceLifecycle": ("swift-service-lifecycle", .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.6.0")),
        "ArgumentParser": (
            "swift-argument-parser",
            .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2")
        ),
    ]
}()

/// An application that uses the library may set the same variables for its own purposes. This decides only which
/// targets exist and which values are errors, never how a target is compiled.
let ownsEnvironment: Bool = {
    let current = getcwd(nil, 0)
    defer { free(current) }
    return current.map { (String(cString: $0) + "/").hasPrefix(Context.packageDirectory + "/") } ?? false
}()

func moduleSelection(_ variable: String) -> String? {
    Context.environment[variable].flatMap { ownsEnvironment || $0 == "Needletail" ? $0 : nil }
}

let wanted: Set<String> = {
    guard let list = moduleSelection("MODULES") else { return Set(modules.map(\.name)) }
    var open = list.split(separator: ",").map(String.init)
    for name in open where !modulesByName.keys.contains(name) && !tests.contains(where: { $0.name == name + "Tests" }) {
        fatalError("Unknown module \(name) in MODULES. Choose from: \(modules.map(\.name).joined(separator: ", ")).")
    }
    open += tests.filter { list.split(separator: ",").contains($0.name.dropLast(5)) }.flatMap(\.uses)
    if open.contains("Needletail") { open += libraries }
    var closure: Set<String> = []
    while let name = open.popLast() {
        if closure.insert(name).inserted { open += modulesByName[name]?.uses ?? [] }
    }
    return closure
}()

/// Planted bugs, which the simulator must find.
let canaries: [SwiftSetting] =
    switch Context.environment["CANARIES"]?.lowercased() ?? "" {
    case "1", "true", "yes", "on": [.define("CANARIES")]
    case "0", "false", "no", "off": []
    case let value where value.isEmpty || !ownsEnvironment: [.define("CANARIES", .when(configuration: .debug))]
    default: fatalError("Set CANARIES to 1 (compile the planted bugs in) or 0 (leave them out).")
    }

/// Only Tests/run sets this. A newer compiler's warnings must not stop a user's build.
let strictness: [SwiftSetting] = Context.environment["NEEDLETAIL_STRICT"] == "1" ? [.treatAllWarnings(as: .error, .when(configuration: .debug))] : []

let swiftSettings: [SwiftSetting] = [.swiftLanguageMode(.v6)] + strictness + [
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    // A tenth of a busy broker's time goes into these checks; debug builds, and so all tests, keep them.
    .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)),
    // Enough for backtraces and profiles. SwiftPM appends `-g` to the driver's flags, so this goes to the frontend.
    .unsafeFlags(["-Xfrontend", "-gline-tables-only"], .when(configuration: .release)),
] + canaries

/// Whether a release build of the broker needs only glibc and OpenSSL at run time. That is the default on Debian 12.
/// Other distributions lack some of the archives, or have an RE2 that also needs Abseil.
let linksStatically: Bool = {
    if let link = Context.environment["NEEDLETAIL_LINK"] {
        guard link == "static" || link == "dynamic" else { fatalError("Set NEEDLETAIL_LINK to static or dynamic.") }
        return link == "static"
    }
    guard let file = fopen("/etc/debian_version", "r") else { return false }
    defer { fclose(file) }
    return "12.".utf8.allSatisfy { fgetc(file) == $0 }
}()
/// Exported symbols would keep unused code in the binary, and their tables in memory.
let staticLink = LinkerSetting.unsafeFlags(
    ["-Xclang-linker", "--config=\(Context.packageDirectory)/config/packaging/static-link.cfg", "-Xlinker", "--no-export-dynamic"],
    .when(configuration: .release))

/// See Sources/Tools/CSingleThread.
let nonatomicLink = LinkerSetting.unsafeFlags(["retain", "release", "retain_n", "release_n"].flatMap { ["-Xlinker", "--wrap=swift_\($0)"] })

@MainActor func dependencies(of module: Module) -> [Target.Dependency] {
    module.uses.map { name in
        if let product = products[name] { return .product(name: name, package: product.package) }
        guard let used = modulesByName[name] else { fatalError("\(module.name) uses \(name), which is not a module.") }
        return .target(name: used.targetName)
    }
}

/// A Swift module that the row does not list has no alias, so importing it is an error.
@MainActor func aliases(for module: Module) -> SwiftSetting {
    let aliased = ([module.name] + module.uses).compactMap { modulesByName[$0] }.filter { $0.isSwiftLibrary && $0.name != $0.targetName }
    return .unsafeFlags(aliased.flatMap { ["-module-alias", "\($0.name)=\($0.targetName)"] })
}

@MainActor func target(_ module: Module) -> Target {
    let (name, path, dependencies) = (module.targetName, "Sources/" + module.path, dependencies(of: module))
    let swiftSettings = swiftSettings + [aliases(for: module), .unsafeFlags(module.optimization.flags, .when(configuration: .release))]
    switch module.kind {
    case .c:
        let chart = module.name == "CAssets" ? Context.environment["NEEDLETAIL_CHART_JS"] : nil
        return .target(
            name: name, dependencies: dependencies, path: path, exclude: module.data,
            cSettings: chart.map { [.define("NEEDLETAIL_CHART_JS", to: "\"\($0)\"")] })
    case .cxx(let library):
        return .target(name: name, path: path, linkerSettings: [.linkedLibrary(library), .linkedLibrary("stdc++")])
    case .system(let pkgConfig, let apt):
        return .systemLibrary(name: name, path: path, pkgConfig: pkgConfig, providers: [.apt([apt])])
    case .library:
        return .target(name: name, dependencies: dependencies, path: path, exclude: module.data, swiftSettings: swiftSettings)
    case .program:
        return .executableTarget(
            name: name, dependencies: dependencies, path: path, swiftSettings: swiftSettings,
            linkerSettings: name == "needletail" && linksStatically ? [staticLink] : name == "simulate" ? [nonatomicLink] : nil)
    }
}

@MainActor func testTarget(_ test: Module) -> Target {
    .testTarget(
        name: test.name, dependencies: dependencies(of: test), path: "Tests/" + test.path, exclude: test.data,
        swiftSettings: swiftSettings + [aliases(for: test)])
}

let built = modules.filter { wanted.contains($0.name) }
let usedProducts = Set(built.flatMap(\.uses)).intersection(products.keys)
let package = Package(
    name: "needletail",
    products: built.compactMap { module in
        if module.isProgram { return .executable(name: module.name, targets: [module.name]) }
        return libraries.contains(module.name) ? .library(name: module.name, targets: [module.name]) : nil
    },
    dependencies: Set(usedProducts.map { products[$0]!.package }).sorted().map { name in
        products.values.first { $0.package == name }!.dependency
    },
    targets: built.map(target)
        // The manual's examples, and the library's side of Tests/Interop/library. It sees only the public API.
        + (wanted.contains("Needletail")
            ? [.executableTarget(name: "library-check", dependencies: libraries.map { .target(name: $0) }, path: "Tests/LibraryCheck", packageAccess: false)] : [])
        + tests.filter { wanted.union(usedProducts).isSuperset(of: $0.uses) }.map(testTarget)
)
