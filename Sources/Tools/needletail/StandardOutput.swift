import ClientRuntime
import CommandSupport
@preconcurrency import Glibc

/// `print` reports no errors, so an export to a full disk would end as a success. A reader that has gone (`| head`) is
/// no failure.
func requireWrittenOutput() throws {
    var problem: String? = Output.problem
    let isFlushed: Bool = fflush(stdout) == 0
    if !isFlushed, errno != EPIPE { problem = describe(errno) }
    // An earlier write has failed, and its errno is gone.
    if isFlushed, ferror(stdout) != 0, lseek(STDOUT_FILENO, 0, SEEK_CUR) >= 0 {
        problem = problem ?? "a write failed"
    }
    if let problem { throw Failure.failed("cannot write to standard output: \(problem)") }
}
