import ArgumentParser
import Client
import CommandSupport
import PlacementAdmin

/// For the commands that work through a broker or through a controller listener (KIP-919).
struct QuorumConnectionOptions: ParsableArguments {
    @OptionGroup var common: ConnectionOptions

    @Option(
        help: ArgumentHelp(
            "Comma-separated controller listeners, to use instead of a broker.", valueName: "host:port"))
    var bootstrapController: String?

    var requestTimeout: Int64 { common.requestTimeout }

    func validate() throws {
        guard let bootstrapController else { return }
        if common.bootstrap != nil {
            throw ValidationError("--bootstrap and --bootstrap-controller cannot be used together.")
        }
        if Endpoint.list(bootstrapController) == nil {
            throw ValidationError(
                "'\(bootstrapController)' is not host:port or a comma-separated list of them.")
        }
    }
}

extension AdminSession: SurveyConnection {
    convenience init(_ options: QuorumConnectionOptions) throws {
        var connection = options.common
        if let text = options.bootstrapController {
            connection.bootstrap = Endpoint.list(text, portDefault: 9093)?.map(\.description).joined(
                separator: ",")
        }
        try self.init(connection, usesControllers: options.bootstrapController != nil)
    }
}
