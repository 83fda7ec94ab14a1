import CLinux
import Glibc
import Testing

@testable import Host

@Suite(
    .enabled(
        if: getpagesize() == 4096
            && withExtendedLifetime(TemporaryDirectory()) {
                UnlinkedFiles.bytesMax(beside: $0.path) > 64 << 20
            }))
struct UnlinkedFilesTests {
    private let directory = TemporaryDirectory()
    private let files = UnlinkedFiles(filesMax: 2)

    init() { files.setEnabled(true) }

    private func create(_ name: String) -> String {
        let path = "\(directory.path)/\(name)"
        close(nt_open(path, 1, 1))
        #expect(truncate(path, 9 << 20) == 0)
        return path
    }

    @Test func `names go at once, and blocks in whole folios`() {
        for path in ["a", "b", "over the limit"].map(create) {
            #expect(files.unlink(path) == 0 && access(path, F_OK) != 0)
        }
        let left = [0, 2 << 20, 1 << 20, 7 << 20, Int64.max].map {
            files.reclaim($0)
            return files.byteCount >> 20
        }
        #expect(left == [18, 17, 15, 8, 0])
    }

    @Test func `a file with another link or a reader stays whole`() {
        let (linked, opened) = (create("linked"), create("opened"))
        #expect(link(linked, linked + ".backup") == 0)
        let reader = nt_open_read_only(opened)
        #expect(files.unlink(linked) == 0 && files.unlink(opened) == 0 && files.byteCount == 0)
        files.reclaim(4 << 20)
        for descriptor in [reader, nt_open_read_only(linked + ".backup")] {
            #expect(lseek(descriptor, 0, SEEK_END) == 9 << 20)
            close(descriptor)
        }
    }

    @Test func `nothing is kept while it is disabled`() {
        files.setEnabled(false)
        #expect(files.unlink(create("a")) == 0 && files.byteCount == 0)
    }
}
