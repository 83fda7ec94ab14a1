import Glibc

/// A Linux release as `uname -r` prints it.
struct KernelRelease {
    let text: String

    static let running: KernelRelease = {
        var names = utsname()
        uname(&names)
        return withUnsafeBytes(of: names.release) { bytes in
            KernelRelease(text: String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self))
        }
    }()

    /// Before Linux 5.8, `syncfs` returns success even if write-back failed.
    @_optimize(none)
    var reportsSyncfsErrors: Bool {
        let numbers = text.split { !$0.isNumber }.prefix(2).compactMap { Int($0) }
        return numbers.count == 2 && (numbers[0], numbers[1]) >= (5, 8)
    }
}
