import ClientRuntime
import Glibc

/// For commands that write into a stopped broker's directories. Files that root created would keep it from starting.
package enum DataOwner {
    /// Makes a process of root run as the user who has formatted this log directory from now on.
    /// - Returns: whether that is another user.
    package static func become(ownerOf path: String) throws -> Bool {
        var status = stat()
        guard geteuid() == 0, stat(path + "/meta.properties", &status) == 0, status.st_uid != 0 else {
            return false
        }
        let account: passwd? = getpwuid(status.st_uid)?.pointee
        let group: gid_t = account?.pw_gid ?? status.st_gid
        // The bucket's credentials may be in the home directory.
        if let home = account?.pw_dir { setenv("HOME", home, 1) }
        // A user namespace may forbid it.
        _ = account.map { initgroups($0.pw_name, group) } ?? setgroups(0, nil)
        guard setgid(group) == 0, setuid(status.st_uid) == 0 else {
            throw SetupError("cannot act as user \(status.st_uid), who owns \(path): \(describe(errno))")
        }
        return true
    }
}
