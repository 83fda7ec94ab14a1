import Ports
import SimulatedDisk
import Testing
import Vocabulary

struct DiskBackupTests {
    private let disk = SimulatedDisk()

    init() { disk.setBytes([1, 2], of: "a/file") }

    @Test func `a file keeps its identity across a rename and a power loss`() throws {
        let identity = try #require(disk.fileIdentity("a/file"))
        try disk.rename("a", to: "b")
        try disk.syncAll()
        var generator = SeededGenerator(seed: 1)
        disk.crash(.power, using: &generator)
        #expect(disk.fileIdentity("b/file") == identity)
        #expect(disk.fileIdentity("a/file") == nil)
    }

    @Test(arguments: [DiskBackup.Level.file, .block])
    func `a restore brings back the contents, and the identities only at block level`(level: DiskBackup.Level)
    {
        let (identity, backup) = (disk.fileIdentity("a/file"), disk.backup())
        disk.setBytes([3], of: "a/file")
        disk.setBytes([4], of: "later")
        disk.restore(backup, level: level)
        #expect(disk.paths == ["a/file"])
        #expect(disk.bytes(of: "a/file") == [1, 2])
        #expect((disk.fileIdentity("a/file") == identity) == (level == .block))
    }

    @Test func `a file that is re-created after a wipe has a new identity`() {
        let identity = disk.fileIdentity("a/file")
        disk.wipe()
        disk.setBytes([1, 2], of: "a/file")
        #expect(disk.fileIdentity("a/file") != identity)
    }
}
