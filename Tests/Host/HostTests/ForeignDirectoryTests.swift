import BrokerRuntime
import CommitLog
import Glibc
import Logging
import Ports
import Testing
import Vocabulary

@testable import Host
@testable import Server

struct ForeignDirectoryTests {
    private let root = TemporaryDirectory()
    private static let ours = "version=1\ncluster.id=c1\nnode.id=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAg\n"
    private static let foreign: [[String: String]] = [
        ["meta.properties": "version=0\nbroker.id=1\ncluster.id=c1\n"],
        ["meta.properties": "#\n#Tue Mar 03 10:15:00 UTC 2026\n" + ours],
        ["meta.properties": ours, "bootstrap.checkpoint": ""],
        ["meta.properties": ours, "__cluster_metadata-0/quorum-state": #"{"leaderId":1}"#],
        ["cleaner-offset-checkpoint": ""],
        ["meta.properties": ours.replacing("node.id=1", with: "node.id=2"), ".kafka_cleanshutdown": ""],
        ["meta.properties": ours.replacing("c1", with: "c2"), ".kafka_cleanshutdown": ""],
    ]

    private func settings(_ directories: [String] = ["a", "b"]) throws -> BrokerSettings {
        var properties = Properties()
        for assignment in [
            "node.id=1", "cluster.id=c1", "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9001",
            "controller.listener.names=CONTROLLER", "http.listener=",
            "controller.quorum.voters=1@127.0.0.1:9001,2@127.0.0.1:9002",
            "log.dirs=" + directories.map { "\(root.path)/\($0)" }.joined(separator: ","),
        ] { properties.override(assignment) }
        return try BrokerSettings(properties)
    }

    private func format() throws {
        var format = StorageFormat()
        (format.voters, format.ignoresFormatted) = (.none, true)
        var generator = SystemRandomNumberGenerator()
        _ = try format.run([.init(file: "file", settings: try settings())], using: &generator)
    }

    private func tree(_ path: String) throws -> [String] {
        try PosixDisk.entries(of: path).flatMap {
            [$0.name] + ($0.isDirectory ? try tree("\(path)/\($0.name)") : [])
        }
    }

    @Test(arguments: foreign, ["a", "b"])
    func `start and format write nothing if any directory is foreign`(files: [String: String], place: String)
        throws
    {
        for (name, text) in files {
            mkdir("\(root.path)/\(place)", 0o755)
            mkdir(FileTable.split("\(root.path)/\(place)/\(name)").parent, 0o755)
            root.write(text, to: "\(place)/\(name)")
        }
        let before = try tree(root.path)
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let error = #expect(throws: SettingsProblems.self) { try Node(settings(), logger: logger) }
        #expect(error?.description.contains("Nothing was changed") == true)
        if place == "a", files[".kafka_cleanshutdown"] != nil,
            error?.description.contains("node.id=2") == true
        {
            try format()  // --ignore-formatted skips another broker's volume.
        } else {
            #expect(throws: SettingsProblems.self) { try format() }
        }
        #expect(try tree(root.path) == before)
    }

    @Test func `a member that lost its metadata log and identity file is accepted and not reformatted`()
        throws
    {
        try format()
        do {
            let disk = try PosixDisk(root.path + "/a")
            let identity = try #require(try LogDirectory.identity(of: disk))
            try LogDirectory.open(disk, identity: identity).writeStorageEpoch(3)
            try disk.createDirectory("orders-0")
            try disk.removeDirectory("__cluster_metadata-0")
            try disk.remove("meta.properties")
        }
        let before = try tree(root.path)
        try format()
        try Node.checkDirectories(settings())
        #expect(try tree(root.path) == before)
    }

    @Test func `a member with reordered directories is refused`() throws {
        try format()
        let error = #expect(throws: SettingsProblems.self) {
            try Node.checkDirectories(settings(["b", "a"]))
        }
        #expect(error?.description.contains("the first entry of log.dirs") == true)
    }

    @Test func `a replaced first disk is formatted and the second keeps its partitions`() throws {
        try format()
        mkdir(root.path + "/b/orders-0", 0o755)
        root.write("", to: "b/.kafka_cleanshutdown")
        try PosixDisk.removeTree(root.path + "/a")
        let before = try tree(root.path + "/b")
        try format()
        try Node.checkDirectories(settings())
        #expect(try tree(root.path + "/b") == before)
    }
}
