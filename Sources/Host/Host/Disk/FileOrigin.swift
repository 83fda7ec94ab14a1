import CLinux

/// What distinguishes a file from its copies.
///
/// The device number can change at a reboot and the ctime by chown, so neither is part of it.
struct FileOrigin {
    private var inode: UInt64 = 0
    private var birthTime: UInt64 = 0

    init?(_ path: String) {
        guard nt_file_origin(path, &inode, &birthTime) == 0 else { return nil }
    }

    /// Stored in `storage-epoch`, so the formula must not change.
    var identity: UInt64 { (inode &* 0x9E37_79B9_7F4A_7C15) ^ birthTime }
}
