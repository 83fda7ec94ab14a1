import ClientRuntime

/// A file that the user names, without a UTF-8 byte order mark. `-` is standard input.
package func readInput(_ path: String) -> [UInt8]? {
    let mark: [UInt8] = [0xEF, 0xBB, 0xBF]
    return readBytes(path == "-" ? "/dev/stdin" : path).map { $0.starts(with: mark) ? Array($0[3...]) : $0 }
}
