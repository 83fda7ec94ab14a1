import Glibc
import Ports
import Testing

@testable import Host

struct DiskLimitsTests {
    private let root = TemporaryDirectory()

    @Test func `file identity survives rename and chmod, and differs for a copy`() throws {
        let disk = try PosixDisk(root.path)
        for name in ["original", "copy"] { root.write("same", to: name) }
        let identity = try #require(disk.fileIdentity("original"))
        try disk.rename("original", to: "renamed")
        chmod(root.path + "/renamed", 0o600)
        #expect(disk.fileIdentity("renamed") == identity)
        #expect(disk.fileIdentity("copy") != identity)
        #expect(disk.fileIdentity("original") == nil)
    }

    @Test func `syncfs is trusted from the release that reports errors`() {
        let releases = ["", "4.18.0-553.el8", "5.7.19", "5.8.0", "5.10.0-28-amd64", "6.1"]
        #expect(releases.filter { KernelRelease(text: $0).reportsSyncfsErrors } == Array(releases[3...]))
    }

    @Test(arguments: [EMFILE, ENFILE]) func `a cached descriptor is given up for a new one`(code: Int32)
        throws
    {
        var (freed, pauses) = (0, 0)
        func free() -> Bool {
            freed += 1
            return true
        }
        try DescriptorShortage.retry(
            freeDescriptor: free, pause: { pauses += 1 },
            { () throws(DiskError) in
                if freed == 0 { throw PosixDisk.error("open", "file", code) }
            })
        #expect((freed, pauses) == (1, 0))
    }

    @Test(arguments: [EMFILE, EIO]) func `retries end, and the error keeps its errno`(code: Int32) {
        var pauses = 0
        func open() throws(DiskError) { throw PosixDisk.error("open", "file", code) }
        let error = #expect(throws: DiskError.self) {
            try DescriptorShortage.retry(freeDescriptor: { false }, pause: { pauses += 1 }, open)
        }
        #expect(error?.description.contains("errno \(code)") == true)
        #expect(pauses == (code == EMFILE ? DescriptorShortage.pausesMax : 0))
    }
}
