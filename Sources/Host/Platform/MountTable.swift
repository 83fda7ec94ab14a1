import Glibc

/// The volumes that /etc/fstab lists, and that are not mounted. See fstab(5).
package struct MountTable {
    private let missing: [String]

    package init() { self.init(read: HostResources.contents, resolve: Self.resolved) }

    /// - Parameter resolve: follows the symbolic links in a path.
    package init(read: (String) -> String?, resolve: (String) -> String) {
        // A chroot without /proc gives no evidence.
        guard let mounts = read("/proc/self/mounts") else {
            missing = []
            return
        }
        let mounted = Set(Self.mountPoints(in: mounts))
        missing = Self.mountPoints(in: read("/etc/fstab") ?? "").map(resolve)
            .filter { $0 != "/" && !mounted.contains($0) }
    }

    /// The mount point of a missing volume that would contain the path, whose links must be resolved.
    package func missingVolume(containing path: String) -> String? {
        missing.first { (path + "/").utf8.starts(with: ($0 + "/").utf8) }
    }

    /// An absolute path without symbolic links. Its last components need not exist.
    package static func resolved(_ path: String) -> String {
        if let real = realpath(path, nil) {
            defer { free(real) }
            return String(cString: real)
        }
        var components = path.split(separator: "/")
        guard let last = components.popLast(), path != "." else { return path }
        let parent = (path.hasPrefix("/") ? "/" : "./") + components.joined(separator: "/")
        let base = resolved(parent == "./" ? "." : parent)
        return (base == "/" ? "" : base) + "/" + last
    }

    private static func mountPoints(in table: String) -> [String] {
        table.split(separator: "\n").compactMap { line in
            let fields = line.split { $0 == " " || $0 == "\t" }
            guard fields.count >= 3, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/"), fields[2] != "tmpfs"
            else { return nil }
            return unescaped(fields[1])
        }
    }

    /// The kernel writes a space, tab, newline or backslash as a backslash and three octal digits.
    static func unescaped(_ field: Substring) -> String {
        var bytes: [UInt8] = []
        var rest = Array(field.utf8)[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\\"),
                let code = UInt8(String(decoding: rest.prefix(3), as: UTF8.self), radix: 8)
            {
                bytes.append(code)
                rest = rest.dropFirst(3)
            } else {
                bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
