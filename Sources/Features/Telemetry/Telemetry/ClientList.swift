package import JSONValues
package import Messages
package import Vocabulary

/// Adds up connections by client. Those with the same principal, client id, host and software are one client.
package struct ClientList {
    package struct Entry {
        package fileprivate(set) var client: ListClientsResponse.ListedClient
        package fileprivate(set) var brokers: Set<Int32> = []

        /// Unique, and sorts by client id.
        package var key: String {
            [client.clientId, client.principal, client.host, client.softwareName, client.softwareVersion]
                .map(Escape.json).joined()
        }

        package var lastError: String? {
            client.errors == 0
                ? nil : (ErrorCode(rawValue: Int16(clamping: client.lastError)) ?? .unknownServerError).name
        }

        package var json: JSON {
            let known = { (text: String) -> JSON in text.isEmpty ? .null : .string(text) }
            let reported = { (value: Double) -> JSON in value > 0 ? .number(value) : .null }
            return [
                "clientId": .string(client.clientId), "principal": .string(client.principal),
                "host": .string(client.host), "softwareName": known(client.softwareName),
                "softwareVersion": known(client.softwareVersion), "brokers": .ints(brokers.sorted()),
                "connections": .int(Int64(client.connections)), "connectedMs": .int(client.connectedMs),
                "requests": .int(client.requests), "requestBytes": .int(client.requestBytes),
                "responseBytes": .int(client.responseBytes), "errors": .int(client.errors),
                "lastError": known(lastError ?? ""), "throttledMs": .int(client.throttledMs),
                "latencyAvgMs": reported(client.latencyAvgMs), "latencyMaxMs": reported(client.latencyMaxMs),
            ]
        }
    }

    package private(set) var omittedConnections: Int32 = 0
    private var byKey: [ExactText: Entry] = [:]

    package init() {}

    /// Limits a name that a client chose.
    package static func shortened(_ name: String) -> String {
        name.utf8.count <= 255 ? name : String(decoding: name.utf8.prefix(252), as: UTF8.self) + "..."
    }

    /// Sorted by key.
    package var entries: [Entry] { byKey.sorted { $0.key < $1.key }.map(\.value) }

    package mutating func add(_ response: ListClientsResponse, from broker: BrokerID? = nil) {
        omittedConnections &+= response.omittedConnections
        for client in response.clients { add(client, from: broker) }
    }

    package mutating func add(_ client: ListClientsResponse.ListedClient, from broker: BrokerID? = nil) {
        var entry = Entry(client: client)
        let key = entry.key
        if let known = byKey[key] {
            entry = known
            entry.client.add(client)
        }
        if let broker { entry.brokers.insert(broker.value) }
        byKey[key] = entry
    }

    /// Keeps the clients with the most traffic.
    package func response(clientsMax: Int) -> ListClientsResponse {
        let clients = entries.map(\.client).sorted { $0.bytes > $1.bytes }
        var response = ListClientsResponse(clients: Array(clients.prefix(clientsMax)))
        response.omittedConnections = clients.dropFirst(clientsMax).reduce(omittedConnections) {
            $0 &+ $1.connections
        }
        return response
    }
}

extension ListClientsResponse.ListedClient {
    fileprivate var bytes: Int64 { requestBytes &+ responseBytes }

    fileprivate mutating func add(_ other: Self) {
        if other.errors > 0,
            errors == 0 || (other.lastErrorAgeMs, other.lastError) < (lastErrorAgeMs, lastError)
        {
            (lastError, lastErrorAgeMs) = (other.lastError, other.lastErrorAgeMs)
        }
        connections &+= other.connections
        requests &+= other.requests
        requestBytes &+= other.requestBytes
        responseBytes &+= other.responseBytes
        errors &+= other.errors
        throttledMs &+= other.throttledMs
        connectedMs = max(connectedMs, other.connectedMs)
        latencyAvgMs = max(latencyAvgMs, other.latencyAvgMs)
        latencyMaxMs = max(latencyMaxMs, other.latencyMaxMs)
    }
}
