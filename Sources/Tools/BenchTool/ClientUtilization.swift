/// How busy the load generator's only thread was. If it is never idle, it is not waiting for the broker.
struct ClientUtilization {
    private static let bottleneckFraction: Double = 0.9
    /// A shorter run may do nothing but fill its buffers.
    private static let minimumSeconds: Double = 0.5

    let busyFraction: Double
    private let cpuFraction: Double
    let isBottleneck: Bool

    /// - Parameter busySeconds: includes waiting for a core. Nil if unknown.
    init(seconds: Double, cpuSeconds: Double, busySeconds: Double?) {
        busyFraction = min(1, (busySeconds ?? cpuSeconds) / seconds)
        cpuFraction = min(busyFraction, cpuSeconds / seconds)
        isBottleneck = seconds >= Self.minimumSeconds && busyFraction >= Self.bottleneckFraction
    }

    var warning: String? {
        guard isBottleneck else { return nil }
        return """
            the client is the bottleneck: its thread ran for \(fixed(cpuFraction * 100, 0))% of the time and \
            waited for a core for \(fixed((busyFraction - cpuFraction) * 100, 0))%, so the broker may be \
            faster than reported; give the client its own core, or split the load with --generators
            """
    }
}
