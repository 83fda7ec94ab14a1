import ClientRuntime
import CommandSupport
import Glibc

/// `dev --apply`: runs `apply` against the new broker, before its ready line.
struct DevApplication {
    private let path: String

    /// Fails before a broker starts if the file has a mistake.
    init(path: String) throws {
        guard path != "-" else { throw Failure.failed("--apply needs a file") }
        _ = try Application(path: path, ignoresFactor: true)
        self.path = path
    }

    /// In a process of its own, because commands handle signals, and so does a broker.
    /// - Parameter properties: the administrator's, in a secured cluster. Without them, users and ACLs are left out.
    /// - Returns: whether it has succeeded.
    func apply(after readyLine: String, properties: String? = nil) -> Bool {
        let address: Substring =
            readyLine.split(separator: " ").first { $0.hasPrefix("kafka=") }?.dropFirst("kafka=".count) ?? ""
        let sections: [Application.Section] = Application.Section.allCases.filter {
            properties != nil || ![.users, .acls].contains($0)
        }
        let arguments: [String] =
            [
                "needletail", "apply", "--bootstrap=\(address)",
                "--command-config=\(properties ?? "/dev/null")", "--ignore-replication-factor",
            ]
            + sections.map { "--only=\($0)" } + ["--", path]
        let argv: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) } + [nil]
        var (actions, child, status): (posix_spawn_file_actions_t, pid_t, Int32) = (.init(), 0, -1)
        posix_spawn_file_actions_init(&actions)
        defer {
            posix_spawn_file_actions_destroy(&actions)
            for argument in argv { free(argument) }
        }
        // Standard output has only the ready lines.
        posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO)
        guard posix_spawn(&child, "/proc/self/exe", &actions, nil, argv, environ) == 0 else { return false }
        while waitpid(child, &status, 0) < 0, errno == EINTR {}
        if status != 0 {
            complain(
                "To start without the file's changes, leave out --apply. For a new broker, choose another --data."
            )
        }
        return status == 0
    }
}
