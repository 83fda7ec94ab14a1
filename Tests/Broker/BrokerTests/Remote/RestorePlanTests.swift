import Coordination
import HashTreeCollections
import Metadata
import RemoteLog
import Testing
import Vocabulary
import ZnodeArchive

@testable import Tiering

struct RestorePlanTests {
    private let history = UUID128(high: 1, low: 1)

    private func topic(_ name: String, id: UInt64, retentionMs: String) -> [MetadataRecord] {
        let key = TopicIDPartition(topic: UUID128(high: 2, low: id), partition: 0)
        var manifest = RemoteLogState.Manifest(
            name: ObjectName(history: history, metadataOffset: 1, leaderEpoch: LeaderEpoch(0), nonce: id),
            isBackup: false)
        manifest.end = 1
        return [
            .topicCreated(key.topic, name: name, at: 0),
            .configSet(.topic(name), name: "retention.ms", value: retentionMs),
            .partitionCreated(
                key, PartitionState(replicas: [1], directories: [.zero], isr: [], leader: .none)),
            .remote(.log(key, RemoteLogState(manifest: manifest))),
        ]
    }

    private func configs(_ records: [MetadataRecord]) -> EffectiveConfigs {
        EffectiveConfigs(
            image: ClusterImage(snapshot: records, at: 0), broker: 1, staticProperties: [:], catalogues: .core
        )
    }

    @Test(arguments: ["-1", "5"])
    func `a resumed restore keeps expired records if its first run did`(retentionMs: String) throws {
        let original = configs(topic("a", id: 1, retentionMs: "5") + topic("b", id: 2, retentionMs: "5"))
        var (point, export) = (RestorePoint(original), TreeExport(Coordination(), zxid: 0))
        point.znodes = [export.next(for: Caller.cluster(through: .none).identities).encode()]
        var schedule = original.image.remote.schedule
        schedule.restoring = history
        let plan = try RestorePlan(
            StoredPoint(history: history, url: nil, name: "point", point: point, image: original.image),
            into: configs(topic("a", id: 1, retentionMs: retentionMs) + [.remote(.schedule(schedule))]),
            znodes: (Coordination(), 0), now: 1000, keepsExpired: false)
        var values: [String] = []
        for case .configSet(_, "retention.ms", let value) in plan.steps.joined() { values.append(value) }
        #expect(values == [retentionMs, retentionMs])
    }

    @Test(arguments: [false, true])
    func `a plan names the topics that would lack records`(keepsExpired: Bool) throws {
        let names: [String] = ["behind", "empty", "expired", "local", "whole"]
        let keys = (0..<5).map { TopicIDPartition(topic: UUID128(high: 2, low: UInt64($0)), partition: 0) }
        var records: [MetadataRecord] = names.enumerated().flatMap {
            topic($1, id: UInt64($0), retentionMs: $1 == "expired" ? "5" : "-1")
        }
        records += [0, 2, 4].map { .remote(.defaultBackup(keys[$0].topic, isOn: true)) }
        records += [.remote(.log(keys[1], nil)), .remote(.log(keys[3], RemoteLogState(start: 7)))]
        let original = configs(records)
        var (point, export) = (RestorePoint(original), TreeExport(Coordination(), zxid: 0))
        point.znodes = [export.next(for: Caller.cluster(through: .none).identities).encode()]
        point.behind[keys[0]] = .firstUpload
        let plan = try RestorePlan(
            StoredPoint(history: history, url: nil, name: "point", point: point, image: original.image),
            into: configs([]), znodes: (Coordination(), 0), now: 1000, keepsExpired: keepsExpired)
        #expect(
            plan.incompleteTopics == (keepsExpired ? ["behind", "local"] : ["behind", "expired", "local"]))
    }

    @Test(arguments: [("0", ["a"]), ("1", []), ("-1", [])])
    func `a point names the topics that their size limit will trim`(limit: String, names: [String]) {
        let original = configs(
            topic("a", id: 1, retentionMs: "-1") + [
                .configSet(.topic("a"), name: "retention.bytes", value: limit)
            ])
        let stored = StoredPoint(
            history: history, url: nil, name: "point", point: RestorePoint(original), image: original.image)
        #expect(stored.oversizedTopics == names)
    }
}
