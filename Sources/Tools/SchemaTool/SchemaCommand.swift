package import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import SchemaClient

package struct SchemaCommand: ParsableCommand {
    package static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "schema",
        abstract: "Manage the schemas in the registry.",
        discussion: """
            These commands connect to a broker's Kafka port. Serializers use the subjects TOPIC-value and \
            TOPIC-key by default. A subject in another context is written :.CONTEXT:NAME.

            Examples:
              needletail schema register orders-value order.avsc
              needletail schema list
            """,
        subcommands: [
            SchemaList.self, SchemaGet.self, SchemaRegister.self, SchemaCheck.self, SchemaCompare.self,
            SchemaDelete.self, SchemaConfigure.self,
        ])

    package init() {}
}

func withRegistry<Value>(_ connection: ConnectionOptions, _ body: (RegistryClient) throws -> Value) throws
    -> Value
{
    var warned: Set<String> = []
    let warn = { (text: String) in if warned.insert(text).inserted { complain("warning: \(text)") } }
    do { return try body(RegistryClient(try AdminSession(connection), warn: warn)) } catch {
        throw reported(error)
    }
}

func isOutage(_ error: any Error) -> Bool {
    (error as? RegistryFailure)?.isTemporary ?? (error as? ClientError)?.isRetriable ?? false
}

/// Prints a registry's error, and returns its exit code. Other errors are passed on.
func reported(_ error: any Error) -> any Error {
    if error is AdminSession.Interrupted { return ExitCode(130) }
    if isOutage(error) { return Failure.unavailable("\(error)") }
    guard let failure = error as? RegistryFailure else { return error }
    return Failure.failed(
        "\(failure)\(failure.code == 40401 ? " Run 'needletail schema list' to list the subjects." : "")")
}

/// Escaped on a terminal, and exact in a pipe or a file.
func printDocument(_ text: String) throws {
    var output = Output()
    output.append(payload: text.utf8)
    output.flush()
    if let problem = output.problem { throw Failure.failed("cannot write to standard output: \(problem)") }
}
