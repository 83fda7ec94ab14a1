import Host
import Testing

@testable import Server

struct VolatilePlaceTests {
    private func place(_ path: String) -> VolatilePlace? {
        let table: String = """
            /dev/a / ext4 rw 0 0
            tmpfs /run tmpfs rw 0 0
            /dev/b /run/disk xfs rw 0 0
            /dev/a /var/tmp ext4 rw 0 0
            /dev/c /tmp/volume xfs rw 0 0
            """
        let mounts = MountTable(read: { $0 == "/proc/self/mounts" ? table : nil }, resolve: { $0 })
        return VolatilePlace(path, mounts: mounts) { ["/tmp/kafka-logs", "/tmp/tmp.x3Fa"].contains($0) }
    }

    @Test func `memory and the shared temporary directories are volatile`() {
        #expect(place("/run/data") == .memory)
        #expect(place("/var/tmp/data") == .temporary(root: "/var/tmp"))
        for path in ["/tmp", "/tmp/kafka-logs", "/tmp/kraft-combined-logs", "/tmp/kafka/logs"] {
            #expect(place(path) == .temporary(root: "/tmp"), "\(path)")
        }
    }

    @Test(arguments: ["/data", "/tmpdata/logs", "/run/disk/logs", "/tmp/volume", "/tmp/tmp.x3Fa/logs"])
    func `disks, mounted volumes and a private scratch directory are accepted`(path: String) {
        #expect(place(path) == nil)
    }
}
