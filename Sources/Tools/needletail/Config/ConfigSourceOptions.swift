import ArgumentParser
import Server

/// Where a broker's configuration comes from.
struct ConfigSourceOptions: ParsableArguments {
    @Argument(
        help: "The configuration file. Optional with --env.", completion: .file(extensions: ["properties"]))
    var file: String?

    @Flag(help: "Read KAFKA_*, KAFKA_CFG_* and CLUSTER_ID from the environment. They win over the file.")
    var env: Bool = false

    @Option(
        name: .long,
        help: ArgumentHelp(
            "Override a property of the file or the environment. May be repeated.", valueName: "name=value"))
    var override: [String] = []

    func validate() throws {
        if file == nil, !env {
            throw ValidationError(
                "Missing expected argument '<file>'. Specify a configuration file, or --env.")
        }
    }

    func properties() throws -> Properties {
        guard !env, let file else { return try environment().startProperties }
        return try readProperties(file, override)
    }

    func environment() throws -> ContainerEnvironment {
        let variables = ContainerEnvironment.processVariables
        let base = try (file ?? ContainerEnvironment.mountedFile(variables)).map {
            try readProperties($0, [])
        }
        return ContainerEnvironment(variables, base: base ?? Properties(), overrides: override)
    }
}
