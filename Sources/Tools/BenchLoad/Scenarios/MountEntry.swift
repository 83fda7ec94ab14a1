import Vocabulary

/// A line of `/proc/self/mountinfo`; see proc_pid_mountinfo(5).
package struct MountEntry: Equatable {
    /// Such as `ext4`.
    package let type: String
    /// Such as `/dev/nvme0n1p1`.
    package let source: String

    /// The mount of an open file.
    /// - Parameter descriptorInfo: the text of the file's entry in `/proc/self/fdinfo`.
    package init?(descriptorInfo: String, mountInfo: String) {
        func lines(_ text: String) -> [[String]] {
            text.exact.split(separator: "\n").map {
                $0.exact.split(separator: "\t").flatMap { $0.exact.split(separator: " ") }
            }
        }
        // A variable number of optional fields ends with a hyphen.
        guard let id = lines(descriptorInfo).first(where: { $0.first == "mnt_id:" })?.last,
            let fields = lines(mountInfo).first(where: { $0.first == id }),
            let hyphen = fields.firstIndex(of: "-"), hyphen + 2 < fields.count
        else { return nil }
        type = fields[hyphen + 1]
        source = fields[hyphen + 2]
    }

    /// Such a file system has no disk, so fsync does nothing.
    package var isInMemory: Bool { ["tmpfs", "ramfs", "devtmpfs", "rootfs"].contains(type) }
}
