import HashTreeCollections
package import Metadata
package import Vocabulary

extension Controller {
    /// How well a replica could lead, best first.
    private enum Fitness: Comparable {
        case healthy, usable, impaired
    }

    /// Moves leaderships away from demoted brokers, and removes these from the ISRs that they would hold back.
    /// Only members of the ISR or ELR are elected, so no committed record is at risk. A leader whose fault impairs its
    /// service has until the next call to hand over.
    ///
    /// - Parameter silent: brokers that have stopped reporting. Nothing may come to depend on them.
    package func enforceDemotions(silent: Set<BrokerID>) -> [MetadataRecord] {
        let demoted = image.demotions.keys.filter { image.brokers[$0]?.isFenced == false }
        if demoted.isEmpty { return [] }
        var rules = RulesByTopic(configs, restartedUnclean: nil)
        let affected = image.partitions { _, state in
            state.isr.count + state.eligibleLeaders.count > 1 && state.leader != .none
                && state.isr.contains(where: demoted.contains)
        }
        return affected.compactMap { key, state in
            let topicRules = rules[key.topic]
            var next = state
            if let id = successor(in: state, silent: silent) {
                let isOverdue: Bool =
                    state.nextLeader != .none && fitness(of: state.leader, state) == .impaired
                // A reassignment may have waited for this leader to leave.
                next =
                    isOverdue
                    ? state.led(by: id).settled(isr: state.isr, topicRules)
                    : state.handingOver(to: id, topicRules)
            }
            if needsElection(next, topicRules, silent: silent) {
                return PartitionChange(from: state, to: state.settled(isr: [], topicRules)).map {
                    .partitionChanged(key, $0)
                }
            }
            let rest = next.isr.filter { !image.mustLeaveISR($0, of: next) }
            if rest.count < next.isr.count,
                rest.count(where: { !silent.contains($0) }) >= next.earlyRemovalFloor(topicRules.inSyncMin)
            {
                next = next.settled(isr: rest, topicRules)
            }
            return PartitionChange(from: state, to: next).map { .partitionChanged(key, $0) }
        }
    }

    /// The followers of a leader that is cut off cannot join its ISR, so it has no successor there. An eligible replica
    /// may have restarted, so it takes over only through an `Election`, which compares its log with the leader's.
    private func needsElection(_ state: PartitionState, _ rules: ElectionRules, silent: Set<BrokerID>) -> Bool
    {
        rules.isCutOff(state.leader, in: state, image)
            && state.eligibleLeaders.contains {
                !silent.contains($0) && rules.mayRelieve($0, in: state, image)
            }
    }

    private func successor(in state: PartitionState, silent: Set<BrokerID>) -> BrokerID? {
        guard
            image.demotions[state.leader]?.coversLeaders(in: state.directory(on: state.leader) ?? .zero)
                == true
        else { return nil }
        let candidates = state.isr.filter { !silent.contains($0) }
        guard let best = candidates.min(by: { fitness(of: $0, state) < fitness(of: $1, state) }) else {
            return nil
        }
        return fitness(of: best, state) < fitness(of: state.leader, state) ? best : nil
    }

    private func fitness(of id: BrokerID, _ state: PartitionState) -> Fitness {
        let directory = state.directory(on: id) ?? ReplicaDirectory.lost
        guard let broker = image.brokers[id], broker.holdsReplicas(in: directory),
            !broker.fullDirectories.contains(directory)
        else { return .impaired }
        guard let demotion = image.demotions[id], demotion.coversLeaders(in: directory) else {
            return broker.isStrained(directory) || image.state(ofNode: id) == .maintenance
                ? .usable : .healthy
        }
        return demotion.impairsService && !demotion.isRecovering ? .impaired : .usable
    }
}
