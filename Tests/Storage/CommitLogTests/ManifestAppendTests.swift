import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct ManifestAppendTests {
    private let disk = SimulatedDisk()
    private let stored: StoredPartition

    init() throws {
        stored = try StoredPartition(disk)
        try stored.append(80)
        try stored.checkpoint()
    }

    private func manifestPath() throws -> String {
        try #require(disk.paths.last { $0.contains("/manifest.") })
    }
    private func manifestBytes() throws -> [UInt8] { try #require(disk.bytes(of: manifestPath())) }

    private func roll() throws {
        try stored.append(4)
        try stored.checkpoint()
    }

    @Test func `a roll appends to the manifest, and a torn append is ignored`() throws {
        let before = try manifestBytes()
        try roll()
        let after = try manifestBytes()
        try #require(after.starts(with: before) && after.count < before.count + 40)
        for size in before.count..<after.count {
            #expect(SegmentManifest.decode(Array(after[..<size]))?.entries.count == 20)
        }
        try stored.log.store.updateManifest(force: true)
        #expect(SegmentManifest.decode(after) == stored.log.store.manifest.current)
    }

    @Test func `an appended entry reveals a lost segment after a power loss`() throws {
        for _ in 0..<3 { try roll() }
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        #expect(try StoredPartition(disk.copy()).log.endOffset == 92)
        for file in disk.paths where file.hasPrefix(path(84, ".")) { try disk.remove(file) }
        #expect(throws: LogError.self) { try StoredPartition(disk) }
    }

    @Test func `a deleted manifest is written again at the next roll`() throws {
        try disk.remove(manifestPath())
        try roll()
        #expect(try SegmentManifest.decode(manifestBytes())?.entries.count == 21)
    }
}
