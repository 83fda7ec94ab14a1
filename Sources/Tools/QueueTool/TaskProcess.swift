import CLinux
import CommandSupport
import Glibc

/// The command of one task. It runs in its own process group, so that Control-C reaches only the worker.
final class TaskProcess {
    struct StartError: Error {
        let code: Int32

        /// The machine lacks a resource, or the program is being replaced.
        var isTemporary: Bool { [EAGAIN, EMFILE, ENFILE, ENOMEM, ENOSPC, ETXTBSY].contains(code) }
    }

    /// While it exists, the worker's death kills the command's process group.
    private final class Tether {
        private(set) var descriptors: [Int32] = [-1, -1]

        init() throws(StartError) {
            if nt_open_tether(&descriptors) != 0 { throw StartError(code: errno) }
        }

        deinit { nt_close_tether(descriptors) }
    }

    static let variablePrefix: String = "NEEDLETAIL_TASK_"

    /// Readable once the process has ended.
    let descriptor: Int32
    private let pid: Int32
    private let tether: Tether

    /// The path that a shell would run.
    static func executable(named name: String) -> String? {
        let directories = (environmentValue("PATH") ?? "/usr/bin:/bin").split(separator: ":")
        return (name.contains("/") ? [name] : directories.map { "\($0)/\(name)" }).first { path in
            var status = stat()
            return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && access(path, X_OK) == 0
        }
    }

    init(path: String, arguments: [String], task: QueueTask) throws(StartError) {
        let words = arguments.map { strdup($0) }
        let variables = task.variables.map { strdup($0) }
        defer { for text in words + variables { free(text) } }
        var environment: [UnsafePointer<CChar>?] = variables.map { UnsafePointer($0) }
        var inherited = environ
        while let variable = inherited.pointee {
            if strncmp(variable, Self.variablePrefix, Self.variablePrefix.utf8.count) != 0 {
                environment.append(variable)
            }
            inherited += 1
        }
        // An inherited SIG_IGN would discard the exit status.
        signal(SIGCHLD, SIG_DFL)
        tether = try Tether()
        pid = nt_spawn_with_input(
            path, words.map { UnsafePointer($0) } + [nil], environment + [nil], task.input, task.input.count,
            tether.descriptors)
        guard pid > 0 else { throw StartError(code: errno) }
        descriptor = nt_process_descriptor(pid)
        guard descriptor >= 0 else {
            let error = StartError(code: errno)
            Glibc.kill(-pid, SIGKILL)
            waitpid(pid, nil, 0)
            throw error
        }
    }

    deinit { close(descriptor) }

    /// The exit code, or the negated number of the signal that killed it. Nil while it runs.
    func reap() -> Int32? {
        var status: Int32 = 0
        return nt_reap(pid, &status) > 0 ? status : nil
    }

    /// Also kills the processes that it has started.
    func kill() { Glibc.kill(-pid, SIGKILL) }
}
