package import ArgumentParser
import ClientRuntime

/// How the client commands end: one line on standard error that says what to do, and a code that scripts can use.
///
/// 0 is success, 1 a failure, 64 wrong usage (by the argument parser), 69 a cluster that cannot be reached.
package enum Failure {
    package static func failed(_ message: String) -> ExitCode { say(message, code: 1) }
    package static func unavailable(_ message: String) -> ExitCode { say(message, code: 69) }

    private static func say(_ message: String, code: Int32) -> ExitCode {
        complain("error: \(message)")
        return ExitCode(code)
    }

    /// Reports any error of `body` as `failed` does.
    package static func reporting<Value>(_ body: () throws -> Value) throws -> Value {
        do { return try body() } catch { throw failed("\(error)") }
    }
}
