import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct OverwrittenFileTests {
    enum Fault: CaseIterable { case lostBlock, zeroed, shortened, olderSegment }

    private let disk = SimulatedDisk()
    private let stored: StoredPartition

    init() throws {
        stored = try StoredPartition(disk)
        try stored.append(12)
    }

    @Test(arguments: Fault.allCases)
    func `corruption that spans several batches is repaired`(fault: Fault) throws {
        let (log, file) = (stored.log, stored.log.segments[1].log)
        let original = try #require(disk.bytes(of: path(4)))
        switch fault {
        case .lostBlock: try disk.writeBytes(Array(repeating: 0, count: 150), to: file, at: 80)
        case .zeroed: try disk.writeBytes(original.map { _ in 0 }, to: file, at: 0)
        case .shortened: try disk.truncate(file, to: 80)
        case .olderSegment: try disk.writeBytes(#require(disk.bytes(of: path(0))), to: file, at: 0)
        }
        for _ in 0..<4 {
            var aborts = AbortedIndexCheck()
            guard
                case .damaged(let damage, _) = try log.reader.check(from: 4, upTo: 8, maxBytes: 1000, &aborts)
            else {
                break
            }
            #expect(try LogRepair(log).replace(damage, with: Array(original[Int(damage.position)...])))
        }
        #expect(disk.bytes(of: path(4)) == original)
    }

    @Test func `a read during a repair stops before the bytes that are still corrupt`() throws {
        try stored.stop()
        let original = try #require(disk.bytes(of: path(4)))
        disk.setBytes(original.map { _ in 0 }, of: path(4))
        let log = try StoredPartition(disk).log
        for (index, position) in stride(from: 0, to: original.count, by: original.count / 4).enumerated() {
            let damage = LogRepair.Damage(
                path: path(4), position: Int64(position), offset: Offset(4 + Int64(index)))
            #expect(try LogRepair(log).replace(damage, with: Array(original[position...])))
            let read = try log.reader.batches(from: 4, maxBytes: 1000)
            #expect(!read.isEmpty && original.starts(with: read))
        }
        #expect(try log.reader.batches(from: 4, maxBytes: 1000) == original)
    }

    @Test func `a repair never overwrites an intact batch`() throws {
        var longer = BatchBuilder()
        longer.append(timestamp: 4, key: [1], value: Array(repeating: 1, count: 40))
        let damage = LogRepair.Damage(path: path(4), position: 0, offset: 4)
        #expect(try !LogRepair(stored.log).replace(damage, with: longer.finish(baseOffset: 4)))
    }

    @Test func `the directory of another partition of the topic is refused`() throws {
        try stored.stop()
        let other = TopicPartition(topic: partition.topic, partition: 7)
        try disk.rename(directory, to: other.description)
        func open() throws -> Log {
            try Log.open(
                disk: disk, topicPartition: other, topicID: topicID, config: LogConfig(),
                start: RecoveryStart(), now: 0
            ).0
        }
        #expect(throws: LogError.self) { try open() }
        try disk.remove("\(other)/partition.metadata")
        #expect(try open().endOffset == 12)
    }

    @Test func `editing only the node id does not change the owner of a directory`() throws {
        let owner = StoredPartition.identity
        try stored.home.writeStorageEpoch(1)
        let edited = DirectoryIdentity(clusterID: owner.clusterID, nodeID: 2, directoryID: owner.directoryID)
        disk.setBytes(edited.encode(), of: "meta.properties")
        #expect(throws: LogDirectoryError.self) { try LogDirectory.open(disk, identity: edited) }
        #expect(LogDirectory.identitySource(of: disk) == "storage-epoch")
        #expect(try LogDirectory.open(disk, identity: owner).identity == owner)
        #expect(LogDirectory.identitySource(of: disk) == "meta.properties")
    }

    @Test func `a shortened partition number is ignored`() {
        let bytes = PartitionMetadata.encode(topicID, partition: 12)
        #expect(PartitionMetadata.partition(in: bytes) == 12)
        #expect(PartitionMetadata.partition(in: bytes.dropLast(2)) == nil)
    }
}
