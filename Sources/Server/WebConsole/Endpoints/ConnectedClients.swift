import JSONValues
import Messages
import Telemetry
import Vocabulary

/// The clients of all running brokers.
struct ConnectedClients {
    let call: APICall

    func json() throws -> JSON {
        try PartitionQueries(call).requireDescribeCluster()
        let brokers = PartitionQueries(call).runningBrokers
        let responses = try call.kafka.callEach(ListClientsRequest(), on: brokers).filter {
            $0.value.errorCode == 0
        }
        var list = ClientList()
        for (broker, response) in responses { list.add(response, from: broker) }
        let page = call.page(list.entries, isSorted: true, key: \.key) { entry in
            let client = entry.client
            return
                "\(client.clientId) \(client.principal) \(client.host) \(client.softwareName) \(client.softwareVersion)"
        }
        return page.json(\.json).adding([
            "missingBrokers": .ints(brokers.filter { responses[$0] == nil }.map(\.value)),
            "omittedConnections": .of(list.omittedConnections),
        ])
    }
}
