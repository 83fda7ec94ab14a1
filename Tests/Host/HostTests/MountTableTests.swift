import Host
import Testing

struct MountTableTests {
    private static let fstab = """
        # /dev/sdz /commented ext4 defaults 0 0
        UUID=1 / ext4 defaults 0 1
        /dev/sdb\t/data/1  xfs  nofail  0 0
        /dev/sdc /data/2 xfs defaults 0 0
        /dev/sdd /my\\040data xfs defaults
        /dev/sde /link xfs defaults
        /data/1/bound /bound none bind
        /dev/shm/x /memory none bind
        /swapfile none swap sw 0 0
        tmpfs /tmp tmpfs defaults 0 0
        """

    private func table(mounts: String?) -> MountTable {
        MountTable(
            read: { $0 == "/etc/fstab" ? Self.fstab : mounts }, resolve: { $0 == "/link" ? "/target" : $0 })
    }

    @Test(
        arguments: [
            ("/data/1", "/data/1"), ("/data/1/logs", "/data/1"), ("/my data/logs", "/my data"),
            ("/target/logs", "/target"), ("/data/10", nil), ("/data/2/logs", nil), ("/data", nil),
            ("/commented", nil), ("/tmp/logs", nil), ("/data/1/deeper/logs", nil), ("/bound", "/bound"),
            ("/memory", nil),
        ] as [(String, String?)])
    func `a path is on a missing volume only beneath a listed mount point`(path: String, volume: String?) {
        let mounts = """
            /dev/sdc /data/2 xfs rw 0 0
            /dev/sdf /data/1/deeper xfs rw 0 0
            /dev/sda /bound ext4 rw 0 0
            tmpfs /memory tmpfs rw 0 0
            """
        #expect(table(mounts: mounts).missingVolume(containing: path) == volume)
    }

    @Test func `no volume is missing if the mounts cannot be read`() {
        #expect(table(mounts: nil).missingVolume(containing: "/data/1") == nil)
    }

    @Test func `a path is resolved as far as it exists`() {
        #expect(MountTable.resolved("/proc/self/root/absent/below/") == "/absent/below")
        #expect(MountTable.resolved("absent") == MountTable.resolved("/proc/self/cwd") + "/absent")
    }
}
