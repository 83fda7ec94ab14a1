import ClientRuntime

/// Scheduler statistics of the calling thread.
package struct ThreadSample {
    /// Time spent running or waiting for a core.
    package let busySeconds: Double

    /// Nil if the kernel keeps no scheduler statistics.
    @_optimize(none)
    package init?() {
        let fields = readText("/proc/thread-self/schedstat")?.split(separator: " ") ?? []
        guard fields.count >= 2, let running = Double(fields[0]), let waiting = Double(fields[1]), running > 0
        else { return nil }
        busySeconds = (running + waiting) / 1e9
    }
}
