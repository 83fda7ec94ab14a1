import ArgumentParser
import ClientRuntime
import CommandSupport
import Vocabulary

struct TokenCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token",
        abstract: "Manage delegation tokens.",
        discussion: """
            A token is a temporary SCRAM credential that acts as its owner. Brokers need \
            delegation.token.secret.key. These commands need a connection that authenticated without a token.

            Examples:
              needletail user token create --max-lifetime 12h
              needletail user token list
              needletail user token renew TOKEN_ID
              needletail user token expire TOKEN_ID
            """,
        subcommands: [TokenCreate.self, TokenList.self, TokenRenew.self, TokenExpire.self])
}

struct TokenCreate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a delegation token and print its secret.",
        discussion: """
            A client uses the id as its SCRAM user name and the secret as its password, with tokenauth="true" \
            in sasl.jaas.config.

            Examples:
              needletail user token create
              needletail user token create --owner alice --renewer scheduler --max-lifetime 2d --json
            """)

    @Option(help: ArgumentHelp("The user that the token acts as. (default: you)", valueName: "user"))
    var owner: TokenPrincipal?
    @Option(
        help: ArgumentHelp("Another user who may renew and expire it. May be repeated.", valueName: "user"))
    var renewer: [TokenPrincipal] = []
    @Option(
        help: ArgumentHelp("The limit for renewals. (default: the broker's maximum)", valueName: "duration"))
    var maxLifetime: TimeSpan?
    @Flag(help: "Print the token as JSON.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func validate() throws {
        if maxLifetime?.milliseconds == 0 { throw ValidationError("--max-lifetime must be above 0.") }
    }

    func run() throws {
        let token = try TokenSession(connection).create(
            owner: owner, renewers: renewer, maxLifetimeMs: maxLifetime?.milliseconds ?? -1)
        if json { return print(token.json(withSecret: true)) }
        printTextTable([
            ["id", token.id], ["secret", token.secret], ["owner", token.owner],
            ["expires", utcText(milliseconds: token.expiresAtMs)],
            ["renewable until", utcText(milliseconds: token.maxAtMs)],
        ])
    }
}

struct TokenList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List the delegation tokens that you may see.",
        discussion: """
            Examples:
              needletail user token list
              needletail user token list --owner alice --json
            """)

    @Option(
        help: ArgumentHelp(
            "List only tokens that this user owns or renews. May be repeated.", valueName: "user"))
    var owner: [TokenPrincipal] = []
    @Flag(help: "Include the tokens' secrets.") var showSecrets: Bool = false
    @Flag(help: "Print one line of JSON per token.") var json: Bool = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let tokens = try TokenSession(connection).list(owners: owner)
        if json {
            for token in tokens { print(token.json(withSecret: showSecrets)) }
            return
        }
        if tokens.isEmpty { return complain("no delegation tokens found") }
        let header = ["id", "owner", "renewers", "expires", "renewable until", "secret"]
        let rows = tokens.map {
            [
                $0.id, $0.owner, $0.renewers.isEmpty ? "-" : $0.renewers.joined(separator: ","),
                utcText(milliseconds: $0.expiresAtMs), utcText(milliseconds: $0.maxAtMs), $0.secret,
            ]
        }
        printTextTable(([header] + rows).map { Array($0.dropLast(showSecrets ? 0 : 1)) })
    }
}

struct TokenRenew: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "renew", abstract: "Postpone a delegation token's expiry.",
        discussion: """
            The token's owner, its requester and its renewers may renew it, up to its maximum lifetime.

            Examples:
              needletail user token renew TOKEN_ID
              needletail user token renew TOKEN_ID --for 6h
            """)

    @Argument(help: "The token's id.") var id: String
    @Option(
        name: .customLong("for"),
        help: ArgumentHelp(
            "The time until it expires. (default: the broker's expiry time)", valueName: "duration"))
    var period: TimeSpan?
    @OptionGroup var connection: ConnectionOptions

    func validate() throws {
        if period?.milliseconds == 0 { throw ValidationError("--for must be above 0.") }
    }

    func run() throws {
        let expiry = try TokenSession(connection).renew(id, periodMs: period?.milliseconds ?? -1)
        print("\(id) expires at \(utcText(milliseconds: expiry))")
    }
}

struct TokenExpire: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "expire", abstract: "Revoke a delegation token.",
        discussion: """
            Examples:
              needletail user token expire TOKEN_ID
              needletail user token expire TOKEN_ID --after 10m
            """)

    @Argument(help: "The token's id.") var id: String
    @Option(help: ArgumentHelp("Let it expire after this time. (default: now)", valueName: "duration"))
    var after: TimeSpan?
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let expiry = try TokenSession(connection).expire(id, afterMs: after?.milliseconds ?? -1)
        print(after == nil ? "\(id) is revoked" : "\(id) expires at \(utcText(milliseconds: expiry))")
    }
}
