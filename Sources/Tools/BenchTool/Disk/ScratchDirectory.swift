import Admin
import BenchLoad
import CLinux
import ClientRuntime
import Glibc

/// Creates files that have no name: a broker that lists the directory never sees them, and the kernel frees
/// them when the process ends.
final class ScratchDirectory {
    /// O_TMPFILE, which Swift does not import.
    private static let unnamed: Int32 = 0o20_000_000 | O_DIRECTORY

    private let path: String
    private let descriptor: Int32

    init(_ path: String) throws {
        let descriptor = nt_open_directory(path)
        guard descriptor >= 0 else {
            throw SystemError(
                "cannot open \(path): \(describe(errno)); specify an existing, writable directory")
        }
        self.path = path
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    var mount: MountEntry? {
        MountEntry(
            descriptorInfo: readText("/proc/self/fdinfo/\(descriptor)") ?? "",
            mountInfo: readText("/proc/self/mountinfo") ?? "")
    }

    /// Nil if the file system has no size, as ramfs.
    func freeBytes() throws -> Int? {
        var facts = statvfs()
        guard fstatvfs(descriptor, &facts) == 0 else {
            throw SystemError("cannot read the free space of \(path): \(describe(errno))")
        }
        return facts.f_blocks == 0 ? nil : Int(clamping: facts.f_bavail) * Int(facts.f_frsize)
    }

    /// Some file systems refuse O_DIRECT when a file is opened, and others when it is written.
    func supportsDirectIO() throws -> Bool {
        let blocks = try RandomBlocks(bytes: 4096)
        do {
            try blocks.write(4096, to: makeFile(direct: true), at: 0)
            return true
        } catch let error as ScratchFile.IOError where error.code == EINVAL {
            return false
        }
    }

    func makeFile(direct: Bool) throws -> ScratchFile {
        try direct ? makeFile().reopenedDirect() : makeFile()
    }

    func makeFile() throws -> ScratchFile {
        var file = openat(descriptor, ".", Self.unnamed | O_RDWR | O_EXCL | O_CLOEXEC, 0o600)
        if file < 0, errno == EOPNOTSUPP || errno == EISDIR {
            // Without O_TMPFILE, as on NFS, the name exists for an instant. Brokers ignore unknown files.
            let name = ".needletail-bench-\(UInt64.random(in: 0 ... .max))"
            file = openat(descriptor, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            if file >= 0, unlinkat(descriptor, name, 0) != 0 {
                defer { close(file) }
                throw SystemError("cannot delete \(path)/\(name): \(describe(errno)); delete it yourself")
            }
        }
        guard file >= 0 else {
            throw SystemError(
                "cannot create a file in \(path): \(describe(errno)); specify a writable directory")
        }
        return ScratchFile(descriptor: file, directory: path)
    }
}
