import Glibc
import Ports
import Synchronization
import Testing
import Vocabulary

@testable import Host

struct DirectoryDurabilityTests {
    private let root = TemporaryDirectory()

    private func open(_ path: String, kernel: String = "6.1", fsync: @escaping (Int32) -> Int32 = { _ in 0 })
        throws(DiskError) -> PosixDisk
    {
        try PosixDisk(
            root.path + path, descriptorsMax: 16, kernel: KernelRelease(text: kernel),
            creator: DirectoryCreator(fsync: fsync))
    }

    /// The entries that the fsynced directories had at the time.
    private func namesSynced(opening path: String) throws -> Set<String> {
        var names: Set<String> = []
        let disk = try open(path) { descriptor in
            names.formUnion((try? PosixDisk.entries(of: "/proc/self/fd/\(descriptor)"))?.map(\.name) ?? [])
            return 0
        }
        disk.release()
        return names
    }

    @Test(arguments: ["/a/b/c", "/a/b/c/"])
    func `the parent of every new directory is fsynced`(path: String) throws {
        #expect(try namesSynced(opening: path) == ["a", "b", "c"])
        #expect(try namesSynced(opening: path) == [])
    }

    @Test func `the parent of a directory that a script created is fsynced`() throws {
        mkdir(root.path + "/a", 0o755)
        #expect(try namesSynced(opening: "/a") == ["a"])
    }

    @Test(arguments: [EIO, EROFS])
    func `a failed fsync of the parent is an error unless it is read-only`(code: Int32) {
        let disk = try? open("/a") { _ in
            errno = code
            return -1
        }
        #expect((disk == nil) == (code == EIO))
    }

    @Test func `an old kernel gets one fsync per file instead of syncfs`() throws {
        let disk = try open("/a", kernel: "5.7.19")
        let targets = try (0...SyncPool<Int>.syncAllAbove).map { _ in
            SyncTarget.file(try disk.open("file", .create))
        }
        let calls = Atomic(0)
        let pool = SyncPool<Int>(disk: disk, threadsMax: 1) { _, _, _ in calls.add(1, ordering: .relaxed) }
        pool.sync(targets, owner: 0) { _, _ in }
        pool.stop(by: .distantFuture)
        #expect(calls.load(ordering: .relaxed) == targets.count)
    }

    @Test func `a read-only disk reads files and changes nothing`() throws {
        root.write("text", to: "file")
        let disk = ReadOnlyDisk(root.path)
        #expect(throws: DiskError.self) { try disk.remove("file") }
        #expect(throws: DiskError.self) { try disk.open("new", .create) }
        #expect(try disk.readWhole("file") == Array("text".utf8))
        #expect(try disk.readWhole("new") == nil)
    }
}
