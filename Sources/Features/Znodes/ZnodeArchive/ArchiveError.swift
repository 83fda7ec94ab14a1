import Glibc

/// Why znodes cannot be read, written or imported, in words for the operator.
package struct ArchiveError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }

    /// For the system call that has just failed.
    init(cannot action: String, _ path: String) {
        let reason = String(cString: strerror(errno))
        description = "cannot \(action) \(path): \(reason)"
    }
}

package func zxidText(_ zxid: Int64) -> String { "0x" + String(UInt64(bitPattern: zxid), radix: 16) }
