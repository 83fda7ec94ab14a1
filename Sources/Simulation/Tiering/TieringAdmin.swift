import Vocabulary

/// Deletes records of the tiered topics, and moves their replicas and leaders.
final class TieringAdmin: ClientDriver {
    let pauseMs: Int
    private(set) var coverage: TieringCoverage = TieringCoverage()
    private let logs: [TieredLog]
    private let admin: TopicAdmin

    init(logs: [TieredLog], admin: TopicAdmin, pauseMs: Int) {
        (self.logs, self.admin, self.pauseMs) = (logs, admin, pauseMs)
    }

    func act(as client: KafkaClient) {
        let (world, servers) = (client.world, client.servers.filter(client.isConnected))
        guard !client.isSteady, let server = servers.randomElement(using: &world.workload),
            let log = logs.randomElement(using: &world.workload)
        else { return }
        switch world.random(0...6) {
        case 0...2: admin.reassign(log.topicName, partition: log.partition, client, at: server)
        case 3: admin.moveLog(of: log.topicName, partition: log.partition, client, at: server)
        case 4: admin.electPreferredLeader(of: log.topicName, partition: log.partition, client, at: server)
        default:
            guard let log = logs.first(where: { $0.topic == .expiring }), log.requestedStart < log.end else {
                return
            }
            let offset = Int64.random(in: log.requestedStart...log.end, using: &world.workload)
            let isSent = admin.deleteRecords(of: log.topicName, before: offset, client) { [self] start in
                log.didDelete(before: max(offset, start))
                coverage.count(.deletion)
            }
            if isSent { log.willDelete(before: offset) }
        }
    }
}
