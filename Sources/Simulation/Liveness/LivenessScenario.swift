import Vocabulary

/// Makes one node sick, and requires that all clients make progress before it is healed.
struct LivenessScenario {
    private static let recoveryMs: Int64 = 180_000
    private static let checkIntervalMs: Int64 = 250

    private let cluster: Cluster
    private let plan: FaultPlan
    private let options: LivenessOptions
    private let warmUpFaultsMs: Int64
    private let workload: LivenessWorkload

    private var world: World { cluster.world }

    init(cluster: Cluster, plan: FaultPlan, options: SimulationOptions) {
        (self.cluster, self.plan, self.options) = (cluster, plan, options.liveness)
        warmUpFaultsMs = options.faultyMs
        workload = LivenessWorkload(options.liveness, cluster: cluster, user: options.isSecured ? .app : nil)
    }

    func run() -> ProgressGaps {
        warmUp()
        guard world.failure == nil, let controller = cluster.leader else { return ProgressGaps() }
        let others = cluster.brokerNodes.filter { $0 !== controller }
        let victim = options.victimIsController ? controller : others.randomElement(using: &world.faults)!
        var tokens =
            cluster.kafkaUser != nil && options.sickness.affectsClock ? TokenProbe(cluster: cluster) : nil
        tokens?.create()
        let fault = inject(into: victim) + ", controller \(controller.number)"
        world.note(.world, "SICK:", text: fault)
        workload.beginMeasuring()
        cluster.topics?.resume()
        let start = world.now
        observe(fault, forMs: options.sickness.endsAfterMs ?? options.durationMs)
        tokens?.create()
        world.overlaps.mark(.fault("sick.\(options.sickness)"), from: start, to: world.now)
        if world.failure == nil { heal(victim, context: "after \(fault)") }
        let gaps = workload.gaps
        if world.failure == nil, options.sickness.affectsClock { reloadCoordinators(of: victim) }
        if world.failure == nil { workload.stopAndAudit(context: "after \(fault)") }
        tokens?.check()
        return gaps
    }

    private func warmUp() {
        // Replicas are placed only on brokers that are up.
        cluster.require("all brokers start") { cluster.isHealthy ? nil : cluster.standing }
        workload.start()
        if !plan.options.kinds.isEmpty {
            plan.begin()
            cluster.run(forMs: warmUpFaultsMs)
            plan.heal()
            // The repairs that the plan has scheduled must not end the sickness.
            cluster.run(forMs: plan.options.durationMaxMs)
            workload.reconnect()
        }
        awaitFullISRs()
        workload.spreadOverBrokers(withinMs: Self.recoveryMs)
        awaitFullISRs()
    }

    /// - Returns: a description of the fault.
    private func inject(into victim: SimulatedNode) -> String {
        var peers = cluster.nodes.map(\.host).filter { $0 != victim.host }
        var description = "\(options.sickness) on \(victim.host)"
        if options.sickness == .bridge {
            peers = [peers.randomElement(using: &world.faults)!]
            description += " and \(peers[0])"
        }
        options.sickness.begin(on: victim, peers: peers, in: cluster)
        return description
    }

    private func observe(_ context: String, forMs duration: Int64) {
        let end = world.now.adding(milliseconds: duration)
        let stability = options.sickness.isControl ? StabilityChecker(cluster) : nil
        while world.failure == nil, world.now < end {
            cluster.run(forMs: Self.checkIntervalMs)
            world.check(context) { () throws(Violation) in
                try stability?.check()
                try workload.check()
            }
        }
    }

    private func heal(_ victim: SimulatedNode, context: String) {
        world.note(.world, "HEALING")
        Sickness.heal(victim, in: cluster)
        // Data that a slow clock has stamped looks expired only now.
        observe(context, forMs: options.sickness.affectsClock ? 5000 : 1000)
        awaitFullISRs { world.check(context, workload.check) }
    }

    /// Coordinators compute expiry times from stored timestamps when they load.
    private func reloadCoordinators(of victim: SimulatedNode) {
        victim.stop()
        cluster.run(forMs: 3000)
        victim.start()
        awaitFullISRs()
    }

    private func awaitFullISRs(meanwhile check: () -> Void = {}) {
        cluster.topics?.resume(isSteady: true)
        cluster.require(
            "every replica rejoins the ISR", withinMs: Self.recoveryMs, everyMs: Self.checkIntervalMs
        ) {
            check()
            return cluster.isHealthy ? nil : cluster.standing
        }
    }
}
