import Glibc

/// The volumes that /etc/fstab lists, and that are not mounted. See fstab(5).
package struct MountTable {
    private typealias Entry = (source: String, point: String, type: String)

    private var mounted: Set<String> = []
    private var types: [String: String] = [:]
    private var missing: [String] = []

    package init() { self.init(read: HostResources.contents, resolve: Self.resolved) }

    /// - Parameter resolve: follows the symbolic links in a path.
    package init(read: (String) -> String?, resolve: (String) -> String) {
        // A chroot without /proc gives no evidence.
        guard let mounts = read("/proc/self/mounts") else { return }
        for entry in Self.entries(in: mounts) { types[entry.point] = entry.type }
        mounted = Set(types.keys)
        for entry in Self.entries(in: read("/etc/fstab") ?? "") where entry.type != "tmpfs" {
            let point = resolve(entry.point)
            // A bind mount of a directory on a missing volume shows what lies beneath that.
            if entry.source.hasPrefix("/"), missingVolume(containing: resolve(entry.source)) != nil {
                mounted.remove(point)
            }
            if point != "/", !mounted.contains(point) { missing.append(point) }
        }
    }

    /// The mount point of a missing volume that would contain the path, whose links must be resolved.
    package func missingVolume(containing path: String) -> String? {
        Self.deepest(of: missing + mounted, containing: path).flatMap { missing.contains($0) ? $0 : nil }
    }

    /// Whether a reboot erases the path, whose links must be resolved.
    package func isInMemory(_ path: String) -> Bool {
        ["tmpfs", "ramfs"].contains(types[mountPoint(containing: path)])
    }

    /// The path's links must be resolved.
    package func mountPoint(containing path: String) -> String {
        Self.deepest(of: Array(types.keys), containing: path) ?? "/"
    }

    private static func deepest(of points: [String], containing path: String) -> String? {
        points.filter { (path + "/").utf8.starts(with: ($0 + "/").utf8) }.max {
            $0.utf8.count < $1.utf8.count
        }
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

    private static func entries(in table: String) -> [Entry] {
        table.split(separator: "\n").compactMap { line in
            let fields = line.split { $0 == " " || $0 == "\t" }.map(unescaped)
            guard fields.count >= 3, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/") else { return nil }
            return (fields[0], fields[1], fields[2])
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
