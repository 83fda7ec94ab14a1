import BrokerRuntime
import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// Suspends this broker's default of `write.caching=true` while a running broker lacks it. That broker, as a leader,
/// would wait for fsyncs that this one never makes. Brokers register their file's value; one of an older
/// release is polled.
package final class CachingAgreement {
    private static let intervalMs: Int64 = 500

    private let loop: ControlEnvironment
    private let reconciler: Reconciler
    private var asking: Set<BrokerID> = []
    private var fsyncing: Set<BrokerID> = []
    private var nextRound: Instant = Instant(nanoseconds: .min)

    package init(loop: ControlEnvironment, reconciler: Reconciler) {
        (self.loop, self.reconciler) = (loop, reconciler)
    }

    package func tick() {
        guard loop.configs.wantsWriteCaching, loop.now >= nextRound else { return }
        nextRound = loop.now.adding(milliseconds: Self.intervalMs)
        fsyncing = fsyncing.filter { loop.image.brokers[$0]?.isFenced == false }
        for broker in loop.image.brokersByID
        where broker.id != loop.nodeID && !broker.isFenced && !broker.endpoints.isEmpty {
            if let caches = cachesByDefault(broker) {
                if caches { fsyncing.remove(broker.id) } else { fsyncing.insert(broker.id) }
            } else if asking.insert(broker.id).inserted {
                ask(broker.id)
            }
        }
        apply()
    }

    private func cachesByDefault(_ broker: BrokerRegistration) -> Bool? {
        guard let value = broker.staticWriteCaching else { return nil }
        let setting: Setting<Bool> = TopicProperties.writeCaching
        return EffectiveConfigs(
            image: loop.image, broker: broker.id, staticProperties: [setting.name: "\(value)"],
            catalogues: loop.broker.config.catalogues)[setting]
    }

    private func ask(_ id: BrokerID) {
        let callback = LoopCallback<Bool?>(on: .control) { [unowned self] caches in
            asking.remove(id)
            guard let caches else { return }
            if caches { fsyncing.remove(id) } else { fsyncing.insert(id) }
            apply()
        }
        loop.post(Mail(FollowerTask.readWriteCaching(of: id, callback), to: LoopID(0)))
    }

    private func apply() {
        guard loop.mayCacheByDefault != fsyncing.isEmpty, !loop.isStopped else { return }
        loop.mayCacheByDefault = fsyncing.isEmpty
        loop.reconfigure()
        reconciler.noteDefaultsChanged()
        guard let other = fsyncing.min() else {
            return loop.log(.info, "All running brokers have write.caching, so this one stops fsyncing.")
        }
        loop.log(
            .warning, "This broker fsyncs despite write.caching, because another one lacks it.",
            [("broker.without", "\(other)")])
    }
}
