package import Glibc

/// A small file as text.
package func readText(_ path: String) -> String? {
    readBytes(path).map { String(decoding: $0, as: UTF8.self) }
}

/// A file's bytes; nil when it cannot be read.
package func readBytes(_ path: String) -> [UInt8]? {
    let fd = open(path, O_RDONLY | O_CLOEXEC)
    guard fd >= 0 else { return nil }
    defer { close(fd) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 256 * 1024)
    while true {
        let count = read(fd, &chunk, chunk.count)
        if count < 0 { return nil }
        if count == 0 { return bytes }
        bytes.append(contentsOf: chunk[..<count])
    }
}

/// - Returns: fewer bytes at the file's end; nil when it cannot be read.
package func readBytes(_ file: UnsafeMutablePointer<FILE>, _ wanted: Int) -> [UInt8]? {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: min(wanted, 1 << 20))
    while bytes.count < wanted {
        let got = fread(&chunk, 1, min(chunk.count, wanted - bytes.count), file)
        if got == 0 { return ferror(file) == 0 ? bytes : nil }
        bytes += chunk[..<got]
    }
    return bytes
}

/// The sorted names in a directory. Nil, with `errno` set, if it cannot be read.
package func listDirectory(_ path: String) -> [String]? {
    guard let stream = opendir(path) else { return nil }
    defer { closedir(stream) }
    var names: [String] = []
    while let entry = readdir(stream) {
        let start = UnsafeRawPointer(entry) + MemoryLayout<dirent>.offset(of: \.d_name)!
        names.append(String(cString: start.assumingMemoryBound(to: CChar.self)))
    }
    return names.filter { $0 != "." && $0 != ".." }.sorted()
}
