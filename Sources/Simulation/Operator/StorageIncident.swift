import SimulatedDisk
import Vocabulary

/// Damages one broker's storage during an outage, then starts the brokers in any order.
struct StorageIncident {
    private let fault: OperatorFault
    private let steps: Operator
    private let victim: SimulatedNode
    /// In random order.
    private let others: [SimulatedNode]
    /// Indexes of the affected log directories: all, or one.
    private let disks: [Int]
    private let level: DiskBackup.Level
    /// The broker cannot notice the damage by itself. Nothing is lost only if the others return in time.
    private let isSilentRollback: Bool

    private var cluster: Cluster { steps.cluster }
    private var world: World { steps.world }
    private var options: OperatorOptions { steps.options }

    init(_ fault: OperatorFault, _ steps: Operator) {
        self.fault = fault
        self.steps = steps
        let nodes = steps.cluster.nodes.shuffled(using: &steps.world.faults)
        (victim, others) = (nodes[0], Array(nodes[1...]))
        let all = Array(victim.disks.indices)
        disks = steps.world.faults.once(in: 3) ? [steps.pick(all)] : all
        level = fault == .lateWitness ? .block : steps.pick(steps.options.backupLevels)
        switch fault {
        case .olderBackup, .liveSnapshot: isSilentRollback = level == .block
        case .shortenedFile: isSilentRollback = steps.world.faults.once(in: 2)
        case .corruptLastWrite: isSilentRollback = true
        default: isSilentRollback = false
        }
    }

    func run() {
        let backups = takeBackups()
        if !isSilentRollback { steps.background.begin() }
        let laggards = world.faults.once(in: options.laggardOnceIn) ? [others[0]] : []
        for node in laggards { steps.halt(node, by: steps.pick([.stop, .kill])) }
        cluster.run(forMs: options.loadMs)
        // Otherwise the last broker to stop often commits records that no other has.
        if steps.simulation.inSyncMin == 1, world.faults.once(in: 2) { steps.pauseKafkaClients() }
        var down = [victim] + laggards + beginOutage(of: Array(others.dropFirst(laggards.count)))
        guard world.failure == nil else { return }
        if cluster.holdsOnlyCopy(victim) {
            world.note(victim.place, "OPERATOR: spared, because it has the only copy of committed records")
        } else {
            damage(backups)
        }
        if !world.faults.once(in: options.worstOrderOnceIn) { down.shuffle(using: &world.faults) }
        steps.wait(upToMs: steps.pick([10, options.startGapMaxMs / 2]))
        steps.start(down, gapMaxMs: isSilentRollback ? 1000 / Int64(down.count) : options.startGapMaxMs)
        steps.wait(upToMs: options.loadMs)
    }

    /// The rolled-back replica is elected, so only the follower's refusal to truncate saves the records.
    func runWithLateWitness() {
        let backups = takeBackups()
        cluster.run(forMs: options.loadMs)
        steps.pauseKafkaClients()
        steps.require("every broker repairs itself") { cluster.isHealthy }
        steps.halt(others[0], by: .stop)
        // The metadata must not depend on the late broker.
        let (end, running) = (cluster.committedEnd, others.dropFirst())
        steps.require("the metadata log advances without one broker") {
            cluster.leader != nil && running.allSatisfy { $0.probe?.committedOffset ?? 0 >= end }
        }
        steps.halt(victim, by: .stop)
        guard world.failure == nil else { return }
        victim.mayLackRecords = true
        damage(backups)
        steps.start(victim)
        cluster.run(forMs: 10_000) { victim.isUp }
        cluster.run(forMs: steps.simulation.electionWaitMs + 1500)
        steps.start(others[0])
    }

    private func takeBackups() -> [DiskBackup] {
        guard fault == .olderBackup else { return victim.disks.map { $0.backup() } }
        steps.halt(victim, by: steps.pick([.stop, .kill]))
        let backups = victim.disks.map { $0.backup() }
        steps.start(victim)
        steps.awaitRepair()
        return backups
    }

    /// Takes down the victim and some of `candidates`, which it returns.
    private func beginOutage(of candidates: [SimulatedNode]) -> [SimulatedNode] {
        let count =
            switch steps.pick(options.outages) {
            case .single: 0
            case .partial: (candidates.count + 1) / 2
            case .full: candidates.count
            }
        let chosen = Array(candidates.prefix(count))
        // The journal matters only if the segments have lost their unsynced writes.
        let halt =
            fault == .corruptJournal || fault == .corruptLastWrite
            ? .power : steps.pick(Operator.Halt.allCases)
        let gapMaxMs: Int64 = steps.pick([0, 0, 500])
        for node in (chosen + [victim]).shuffled(using: &world.faults) {
            steps.halt(node, by: halt)
            steps.wait(upToMs: gapMaxMs)
        }
        return chosen
    }

    private func damage(_ backups: [DiskBackup]) {
        world.note(victim.place, "OPERATOR: damages", text: "disks \(disks), backups at \(level) level")
        cluster.storageChanged(on: victim)
        switch fault {
        case .reformat, .newDisk: wipe(disks, keepsFormat: fault == .reformat)
        case .olderBackup, .liveSnapshot, .lateWitness:
            for index in disks {
                victim.disks[index].restore(backups[index], level: level, seed: world.faults.next())
            }
        case .foreignVolume: mountForeignVolume()
        case .missingFile, .shortenedFile: damageFile(on: steps.pick(disks))
        case .corruptLastWrite:
            if world.faults.once(in: 2) {
                return FileDamage(victim.disks[0], world).corruptLastMetadataBatch()
            }
            for index in disks { FileDamage(victim.disks[index], world).corruptJournal(atEnd: true) }
        case .corruptJournal:
            for index in disks { FileDamage(victim.disks[index], world).corruptJournal() }
            steps.start(victim)
            steps.wait(upToMs: steps.pick([0, 20, 300]))
            steps.halt(victim, by: steps.pick([.kill, .power]))
        case .newAddresses, .upgrade, .majorityLoss: invariantFailed("\(fault) is not a storage fault")
        }
    }

    private func wipe(_ indexes: [Int], keepsFormat: Bool) {
        for index in indexes { victim.disks[index].wipe() }
        Volumes.format(victim, initialVoters: keepsFormat ? steps.simulation.voters : 0)
    }

    private func mountForeignVolume() {
        for index in disks { victim.disks[index].restore(others[0].disks[index].backup(), level: level) }
        func contents() -> [[UInt8]?] {
            disks.flatMap { victim.disks[$0].paths.map(victim.disks[$0].bytes) }
        }
        let before = contents()
        steps.expectRefusal(of: victim, "a broker refuses another broker's volume")
        if contents() != before {
            world.fail("a foreign directory is not written to", "broker \(victim.number) changed it")
        }
        wipe(disks, keepsFormat: world.faults.once(in: 2))
    }

    private func damageFile(on index: Int) {
        let damage = FileDamage(victim.disks[index], world)
        let path = damage.pickFile { path in
            // After a crash, a shortened metadata segment looks the same as a torn write.
            let isMetadataSegment = path.hasPrefix(Volumes.metadataDirectory) && path.hasSuffix(".log")
            if isMetadataSegment, fault == .shortenedFile, !isSilentRollback { return false }
            return path.hasPrefix(options.filePrefix) && path.hasSuffix(options.fileSuffix)
        }
        guard let path else { return }
        if fault == .missingFile { damage.remove(path) } else { damage.shorten(path) }
    }
}
