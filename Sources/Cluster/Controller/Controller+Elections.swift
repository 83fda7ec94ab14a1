import HashTreeCollections
import Metadata
import Vocabulary

// Which partitions change when brokers come and go.
extension Controller {
    /// Settles all partitions with a replica on `broker`, as the draft's brokers now stand. The draft's image does not
    /// show the result, so this must be the command's last look at partitions.
    ///
    /// - Parameter leaves: whether its replica leaves the ISR.
    func settlePartitions(
        on broker: BrokerID, in draft: inout Draft, restartedUnclean: Bool = false,
        leaves: @escaping (PartitionState) -> Bool
    ) {
        settlePartitions(of: draft.image.partitions.topicIDs, in: &draft, restartedUnclean: restartedUnclean ? broker : nil, isLast: true) { state in
            state.replicas.contains(broker) && (state.leader == .none || leaves(state))
        } isr: { state, _ in
            leaves(state) ? state.isr.filter { $0 != broker } : state.isr
        }
    }

    /// - Parameter isr: the new ISR of an included partition, or nil to leave it unchanged. It must not depend on the epochs.
    func settlePartitions(
        of topics: [TopicID], in draft: inout Draft, restartedUnclean: BrokerID? = nil, isLast: Bool = false,
        where isIncluded: (PartitionState) -> Bool,
        isr: @escaping (PartitionState, ElectionRules) -> [BrokerID]?
    ) {
        var rules = RulesByTopic(effective(draft.image), restartedUnclean: restartedUnclean)
        for id in topics {
            let states = draft.image.partitions.states(of: id)
            guard let first = states.firstIndex(where: isIncluded) else { continue }
            let topicRules = rules[id]
            var cache = ElectionCache(topicRules) { isr($0, topicRules) }
            for index in first..<states.count {
                let state = states[index]
                guard isIncluded(state), let change = cache.change(of: state) else { continue }
                let record = MetadataRecord.partitionChanged(TopicIDPartition(topic: id, partition: Int32(index)), change)
                if isLast { draft.addWithoutApplying(record) } else { draft.add(record) }
            }
        }
    }

    /// Settles what the two configurations that rule elections may have changed: partitions without a leader,
    /// leaders that are eligible by an ISR that was too small and no longer is, and moves that wait for the minimum.
    func settlePartitions(onlyTopic name: String?, in draft: inout Draft) {
        let only = name.flatMap { draft.image.topicIDs[$0] }
        settlePartitions(of: only.map { [$0] } ?? draft.image.partitions.topicIDs, in: &draft) { state in
            state.leader == .none || !state.eligibleLeaders.isEmpty || state.hasCopiedMove
        } isr: { state, _ in
            state.isr
        }
    }

    /// A registration brings its file's settings, which may change the rules of elections.
    func followingSettings(_ decision: MetadataDecision) -> MetadataDecision {
        var registered = image
        for record in decision.records where record.changesRegistration { registered.apply(record) }
        let (old, new) = (configs.topicDefaults(), effective(registered).topicDefaults())
        guard (old.minInSyncReplicas, old.allowsUncleanElection) != (new.minInSyncReplicas, new.allowsUncleanElection)
        else { return decision }
        var draft = Draft(image)
        for record in decision.records { draft.add(record) }
        settlePartitions(onlyTopic: nil, in: &draft)
        return MetadataDecision(records: draft.records, reply: decision.reply, isAtomic: false)
    }

    /// Its replicas have changed.
    func settle(
        _ key: TopicIDPartition, _ old: PartitionState, to state: PartitionState, _ rules: ElectionRules, in draft: inout Draft
    ) {
        let new = state.settled(isr: state.isr, rules)
        if let change = PartitionChange(from: old, to: new) { draft.add(.partitionChanged(key, change)) }
    }

    func settle(
        _ key: TopicIDPartition, _ state: PartitionState, isr: [BrokerID], _ rules: ElectionRules,
        in draft: inout Draft
    ) {
        let new = state.settled(isr: isr, rules)
        if let change = PartitionChange(from: state, to: new) { draft.add(.partitionChanged(key, change)) }
    }

    /// The rules of each topic, looked up once.
    struct RulesByTopic {
        private let image: ClusterImage
        private let defaults: TopicSettings
        private let restartedUnclean: BrokerID?
        private var known: [TopicID: ElectionRules] = [:]

        init(_ configs: EffectiveConfigs, restartedUnclean: BrokerID?) {
            image = configs.image
            defaults = configs.topicDefaults()
            self.restartedUnclean = restartedUnclean
        }

        subscript(id: TopicID) -> ElectionRules {
            mutating get {
                if let rules = known[id] { return rules }
                let (brokers, demotions, inMaintenance) = (image.brokers, image.demotions, image.nodes.nodes(marked: .maintenance))
                let lacks = image.settings.lacks
                let name = image.topics[id]?.name ?? ""
                let values = image.config(.topic(name))
                let mayBeUnclean = TopicName.inheritsUncleanElection(name) || values["unclean.leader.election.enable"] != nil
                let settings = defaults.overridden(by: values)
                let rules = ElectionRules(
                    isLive: { brokers[$0]?.holdsReplicas(in: $1) == true },
                    isWell: {
                        brokers[$0]?.holdsReplicas(in: $1) == true && brokers[$0]?.isStrained($1) == false
                            && demotions[$0]?.coversLeaders(in: $1) != true && !inMaintenance.contains($0) && lacks[$0] == nil
                    },
                    canStay: { brokers[$0].map { !$0.isFenced } == true && brokers[$0]?.has($1) == true },
                    inSyncMin: Int(settings.minInSyncReplicas),
                    allowsUnclean: settings.allowsUncleanElection && mayBeUnclean,
                    // What syncs before it acknowledges has all that it vouched for.
                    restartedUnclean: settings.writeCaching ? restartedUnclean : nil,
                    cachesWrites: settings.writeCaching,
                    handsOver: image.metadataVersion >= .safeDefaults && !TopicName.isInternal(name))
                known[id] = rules
                return rules
            }
        }
    }
}
