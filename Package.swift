// swift-tools-version: 6.2
import PackageDescription

// The floors of the house, lowest first, and the rooms on them. A room lies in `Sources/<floor>/<room>`, or in `Sources/<floor>`
// where it has the floor to itself.
//
// A room may import only what its row names, of its own floor or a lower one: CI builds with
// `--explicit-target-dependency-import-check error`, and a row that names a higher floor stops the build here.
// `ROOMS=Records,CommitLog swift test` builds and tests only those rooms and what they stand on.

enum Floor: String, CaseIterable {
    case base = "Base", protocols = "Protocol", storage = "Storage", machines = "Machines", client = "Client", broker = "Broker"
    case host = "Host", simulation = "Simulation", programs = "Programs"

    var height: Int { Self.allCases.firstIndex(of: self)! }
}

enum Kind { case room, c, cxx(links: String), system(pkgConfig: String, apt: String), program }

struct Room {
    let floor: Floor
    let name: String
    var kind = Kind.room
    var uses: [String] = []
    var packages: [String] = []
    var exclude: [String] = []

    var path: String { rooms.count { $0.floor == floor } == 1 ? "Sources/\(name)" : "Sources/\(floor.rawValue)/\(name)" }
}

let rooms: [Room] = [
    Room(floor: .base, name: "Vocabulary"),
    Room(floor: .base, name: "CChecksums", kind: .c),
    Room(floor: .base, name: "CLinux", kind: .c),
    Room(floor: .base, name: "CCrypto", kind: .system(pkgConfig: "libcrypto", apt: "libssl-dev")),
    Room(floor: .base, name: "Ports"),

    Room(floor: .protocols, name: "CZlib", kind: .system(pkgConfig: "zlib", apt: "zlib1g-dev")),
    Room(floor: .protocols, name: "CLZ4", kind: .system(pkgConfig: "liblz4", apt: "liblz4-dev")),
    Room(floor: .protocols, name: "CZstd", kind: .system(pkgConfig: "libzstd", apt: "libzstd-dev")),
    Room(floor: .protocols, name: "CSnappy", kind: .system(pkgConfig: "snappy", apt: "libsnappy-dev")),
    Room(floor: .protocols, name: "Wire", uses: ["Vocabulary"]),
    Room(floor: .protocols, name: "ZooKeeper", uses: ["Vocabulary", "Wire"]),
    Room(floor: .protocols, name: "Messages", uses: ["Vocabulary", "Wire"], exclude: ["Schemas"]),
    Room(floor: .protocols, name: "Records", uses: ["Vocabulary", "Wire", "CChecksums", "CZlib", "CLZ4", "CZstd", "CSnappy"]),

    Room(floor: .storage, name: "SimulatedDisk", uses: ["Vocabulary", "Ports"]),
    Room(floor: .storage, name: "Journal", uses: ["Vocabulary", "Records", "Ports"]),
    Room(floor: .storage, name: "CommitLog", uses: ["Vocabulary", "CChecksums", "Wire", "Records", "Ports", "Journal"]),

    Room(floor: .machines, name: "Consensus", uses: ["Vocabulary"], exclude: ["README.md"]),
    Room(floor: .machines, name: "Coordination", uses: ["Vocabulary"], packages: ["HashTreeCollections"], exclude: ["README.md"]),
    Room(floor: .machines, name: "Metadata", uses: ["Vocabulary"], packages: ["HashTreeCollections"]),
    Room(floor: .machines, name: "CRegex", kind: .cxx(links: "re2")),
    Room(floor: .machines, name: "Coordinators", uses: ["Vocabulary", "Wire", "Messages", "CRegex"], packages: ["HeapModule"]),
    Room(floor: .machines, name: "Groups", uses: ["Vocabulary", "Wire", "Messages", "Metadata", "Coordinators"], packages: ["HashTreeCollections"]),
    Room(floor: .machines, name: "Transactions", uses: ["Vocabulary", "Wire", "Messages", "Metadata", "Coordinators"], packages: ["HashTreeCollections"]),

    Room(floor: .client, name: "Client", uses: ["Vocabulary", "Wire", "Messages", "Records", "ZooKeeper"],
         exclude: ["README.md"]),

    Room(floor: .broker, name: "Partitions", uses: ["Vocabulary", "Metadata", "Ports", "Records", "Journal", "CommitLog"],
         packages: ["HashTreeCollections"]),
    Room(floor: .broker, name: "Loops", uses: ["Vocabulary", "Metadata", "Wire", "Messages", "Ports", "CommitLog", "Partitions"]),
    Room(floor: .broker, name: "Quorum", uses: ["Vocabulary", "Consensus", "Coordination", "Metadata", "Wire", "Messages", "Records", "Ports",
                                "CommitLog", "Partitions", "Loops"],
         packages: ["HashTreeCollections", "DequeModule"]),
    Room(floor: .broker, name: "Znodes", uses: ["Vocabulary", "Consensus", "Coordination", "Metadata", "Wire", "ZooKeeper", "CCrypto", "Loops", "Quorum"],
         packages: ["HashTreeCollections"]),
    Room(floor: .broker, name: "Serving", uses: ["Vocabulary", "Metadata", "Coordinators", "Groups", "Transactions", "Wire", "Messages", "Records", "Ports", "Journal", "CommitLog", "Client", "Partitions",
                                 "Loops"],
         packages: ["HashTreeCollections"]),
    Room(floor: .broker, name: "Upkeep", uses: ["Vocabulary", "Metadata", "Wire", "Messages", "Records", "Ports", "Journal", "CommitLog", "Partitions", "Loops",
                                "Serving"],
         packages: ["HashTreeCollections"]),
    Room(floor: .broker, name: "Broker", uses: ["Vocabulary", "Consensus", "Coordination", "Metadata", "Ports", "Journal", "CommitLog", "Partitions", "Loops", "Quorum",
                                "Znodes", "Serving", "Upkeep"]),

    Room(floor: .host, name: "Host", uses: ["Vocabulary", "CLinux", "Metadata", "Messages", "Ports", "CommitLog", "Partitions", "Loops", "Quorum", "Serving", "Upkeep",
                             "Broker"],
         packages: ["NIOCore", "NIOPosix", "NIOHTTP1", "Logging"], exclude: ["README.md"]),

    Room(floor: .simulation, name: "Simulation", uses: ["Vocabulary", "Ports", "SimulatedDisk", "Records", "CommitLog", "Partitions", "Loops", "Quorum", "Serving", "Upkeep", "Broker", "Wire", "Messages",
                                    "ZooKeeper", "Consensus", "Coordination", "Metadata"],
         packages: ["HashTreeCollections"], exclude: ["README.md"]),

    Room(floor: .programs, name: "simulate", kind: .program, uses: ["Vocabulary", "Simulation"], packages: ["ArgumentParser"]),
    Room(floor: .programs, name: "needletail", kind: .program,
         uses: ["Vocabulary", "CLinux", "Wire", "Messages", "Records", "ZooKeeper", "Ports", "CommitLog", "Client",
                "Metadata", "Loops", "Quorum", "Broker", "Host"],
         packages: ["ArgumentParser", "Logging", "Histogram"]),
    Room(floor: .programs, name: "SchemaGenerator", uses: []),
    Room(floor: .programs, name: "schemagen", kind: .program, uses: ["SchemaGenerator"]),
]

for room in rooms {
    for name in room.uses {
        guard let used = rooms.first(where: { $0.name == name }) else { fatalError("\(room.name) uses \(name), which is no room") }
        guard used.floor.height <= room.floor.height else {
            fatalError("\(room.name) stands on the floor \(room.floor.rawValue) and may not use \(name), which is higher up")
        }
    }
}

/// Test targets: `<Room>Tests` stands on what its row names and on the packages of its room.
let tests: [(name: String, uses: [String])] = [
    ("VocabularyTests", ["Vocabulary"]),
    ("ConsensusTests", ["Consensus", "Vocabulary"]),
    ("CoordinationTests", ["Coordination", "Vocabulary"]),
    ("ZooKeeperTests", ["ZooKeeper", "Wire", "Vocabulary"]),
    ("MetadataTests", ["Metadata", "Vocabulary"]),
    ("TransactionsTests", ["Transactions", "Coordinators", "Metadata", "Messages", "Wire", "Vocabulary"]),
    ("GroupsTests", ["Groups", "Coordinators", "Metadata", "Messages", "Wire", "Vocabulary"]),
    ("WireTests", ["Wire", "Messages", "Vocabulary"]),
    ("GoldenTests", ["Messages", "Wire", "Records", "Vocabulary", "CChecksums"]),
    ("SchemaGeneratorTests", ["SchemaGenerator"]),
    ("RecordsTests", ["Records", "Wire", "CChecksums", "Vocabulary"]),
    ("JournalTests", ["Journal", "SimulatedDisk", "Ports", "Vocabulary"]),
    ("CommitLogTests", ["CommitLog", "Journal", "SimulatedDisk", "Ports", "Records", "Wire", "Vocabulary"]),
    ("ClientTests", ["Client", "Messages", "Records", "ZooKeeper", "Wire", "Vocabulary"]),
    ("BrokerTests", ["Partitions", "Loops", "Quorum", "Znodes", "Serving", "Upkeep", "Broker", "Client", "SimulatedDisk", "Ports", "CommitLog", "Consensus", "Coordination", "Metadata", "Messages",
                     "Coordinators", "Records", "Wire", "ZooKeeper", "Vocabulary"]),
    ("SimulationTests", ["Simulation", "SimulatedDisk", "Loops", "Quorum", "Broker", "Ports", "Wire", "ZooKeeper", "Vocabulary"]),
    ("HostTests", ["Host", "SimulatedDisk", "Partitions", "Loops", "Quorum", "Serving", "Broker", "Ports", "CommitLog", "CLinux", "Metadata", "Messages", "Records", "Wire", "Vocabulary"]),
]

/// Folders of data that tests read where they lie.
let data = [
    "ConsensusTests": "Transcripts", "CoordinationTests": "Golden", "GoldenTests": "Golden", "ZooKeeperTests": "Golden",
]

let products: [String: (package: String, dependency: Package.Dependency)] = {
    let collections = Package.Dependency.package(url: "https://github.com/apple/swift-collections", from: "1.6.0")
    let nio = Package.Dependency.package(url: "https://github.com/apple/swift-nio", from: "2.101.2")
    return [
        "HashTreeCollections": ("swift-collections", collections), "DequeModule": ("swift-collections", collections),
        "HeapModule": ("swift-collections", collections),
        "NIOCore": ("swift-nio", nio), "NIOPosix": ("swift-nio", nio), "NIOHTTP1": ("swift-nio", nio),
        "Logging": ("swift-log", .package(url: "https://github.com/apple/swift-log", from: "1.16.2")),
        "ArgumentParser": (
            "swift-argument-parser",
            .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2")
        ),
        "Histogram": (
            "hdrhistogram-swift",
            .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0")
        ),
    ]
}()

let wanted: Set<String> = {
    guard let list = Context.environment["ROOMS"] else { return Set(rooms.map(\.name)) }
    var open = list.split(separator: ",").map(String.init)
    open += tests.filter { list.split(separator: ",").contains($0.name.dropLast(5)) }.flatMap(\.uses)
    var closure: Set<String> = []
    while let name = open.popLast() {
        if closure.insert(name).inserted { open += rooms.first { $0.name == name }?.uses ?? [] }
    }
    return closure
}()

let swiftSettings: [SwiftSetting] = [
    .swiftLanguageMode(.v6), .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    // A tenth of a busy broker's time goes into these checks; debug builds, and so all tests, keep them.
    .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)),
]
    // Planted bugs, which tests must find, are in debug builds, and in a release build of the simulator that asks for them.
    + [Context.environment["CANARIES"] == nil ? .define("CANARIES", .when(configuration: .debug)) : .define("CANARIES")]

@MainActor func target(_ room: Room) -> Target {
    let dependencies: [Target.Dependency] =
        room.uses.map { .target(name: $0) }
        + room.packages.map { .product(name: $0, package: products[$0]!.package) }
    switch room.kind {
    case .c: return .target(name: room.name, path: room.path)
    case .cxx(let library):
        return .target(name: room.name, path: room.path, linkerSettings: [.linkedLibrary(library), .linkedLibrary("stdc++")])
    case .system(let pkgConfig, let apt):
        return .systemLibrary(name: room.name, path: room.path, pkgConfig: pkgConfig, providers: [.apt([apt])])
    case .room:
        return .target(
            name: room.name, dependencies: dependencies, path: room.path, exclude: room.exclude, swiftSettings: swiftSettings)
    case .program:
        return .executableTarget(name: room.name, dependencies: dependencies, path: room.path, swiftSettings: swiftSettings)
    }
}

let built = rooms.filter { wanted.contains($0.name) }
let package = Package(
    name: "needletail",
    products: [],
    dependencies: Set(built.flatMap(\.packages).map { products[$0]!.package }).sorted().map { name in
        products.values.first { $0.package == name }!.dependency
    },
    targets: built.map(target)
        + tests.filter { $0.uses.allSatisfy(wanted.contains) }.map { test in
            .testTarget(
                name: test.name,
                dependencies: test.uses.map { .target(name: $0) }
                    + rooms.filter { $0.name + "Tests" == test.name }.flatMap(\.packages).map {
                        .product(name: $0, package: products[$0]!.package)
                    },
                exclude: data[test.name].map { [$0] } ?? [],
                swiftSettings: swiftSettings)
        }
)
